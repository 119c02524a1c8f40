"""Turns a function that takes a `Caller` into a method of a client or lock, with its parameters and documentation."""

import weakref
from collections.abc import Callable, Coroutine
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from inspect import signature
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar

from ._blocks import AsyncBlock, Block, H
from ._caller import Caller, Core
from ._feeds import Feed
from ._streams import AsyncStream, AsyncView, Stream, View


class HasCore(Protocol):
    _core: Core

    def _caller(self) -> Caller: ...


P = ParamSpec("P")
T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., object])
Operation = Callable[Concatenate[Caller, P], Coroutine[Any, Any, T]]
Opening = Callable[Concatenate[Caller, P], Feed[T]]
Method = Callable[Concatenate[HasCore, P], T]


def _like(function: Callable[..., object], method: F, *, keeps_result: bool = False) -> F:
    """Makes `help` show the function's name, documentation and parameters."""
    original = signature(function)
    first, *rest = original.parameters.values()
    shown = original.replace(parameters=[first.replace(name="self", annotation=first.empty), *rest])
    method.__name__ = method.__qualname__ = function.__name__
    method.__doc__ = function.__doc__
    vars(method)["__signature__"] = shown if keeps_result else shown.replace(return_annotation=shown.empty)
    return method


def call(operation: Operation[P, T]) -> Method[P, T]:
    def method(self: HasCore, /, *args: P.args, **kwargs: P.kwargs) -> T:
        caller = self._caller()
        return caller.block_on(operation(caller, *args, **kwargs))

    return _like(operation, method, keeps_result=True)


def async_call(operation: Operation[P, T]) -> Method[P, Coroutine[Any, Any, T]]:
    async def method(self: HasCore, /, *args: P.args, **kwargs: P.kwargs) -> T:
        caller = self._caller()
        return await caller.wait_for(operation(caller, *args, **kwargs))

    return _like(operation, method, keeps_result=True)


def block(begin: Operation[P, H]) -> Method[P, AbstractContextManager[H, None]]:
    def method(self: HasCore, /, *args: P.args, **kwargs: P.kwargs) -> AbstractContextManager[H, None]:
        return Block(self._core, lambda caller: begin(caller, *args, **kwargs))

    return _like(begin, method)


def async_block(begin: Operation[P, H]) -> Method[P, AbstractAsyncContextManager[H, None]]:
    def method(self: HasCore, /, *args: P.args, **kwargs: P.kwargs) -> AbstractAsyncContextManager[H, None]:
        return AsyncBlock(self._core, lambda caller: begin(caller, *args, **kwargs))

    return _like(begin, method)


def giving(handle: Callable[[Core, T], H], operation: Operation[P, T]) -> Operation[P, H]:
    """Wraps the result of `operation` in the handle that suits the client."""

    async def wrap(core: Core, work: Coroutine[Any, Any, T]) -> H:
        return handle(core, await work)

    def begin(caller: Caller, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, H]:
        work = operation(caller, *args, **kwargs)
        wrapped = wrap(caller.core, work)
        # If the wrapper is cancelled before its first step, Python would warn that the work was never awaited.
        weakref.finalize(wrapped, work.close).atexit = False
        return wrapped

    return _like(operation, begin)


def stream(opening: Opening[P, T]) -> Method[P, Stream[T]]:
    return _like(opening, lambda self, /, *args, **kwargs: Stream(opening(self._caller(), *args, **kwargs)))


def view(opening: Opening[P, T]) -> Method[P, View[T]]:
    return _like(opening, lambda self, /, *args, **kwargs: View(opening(self._caller(), *args, **kwargs)))


def async_stream(opening: Opening[P, T]) -> Method[P, AsyncStream[T]]:
    return _like(opening, lambda self, /, *args, **kwargs: AsyncStream(opening(self._caller(), *args, **kwargs)))


def async_view(opening: Opening[P, T]) -> Method[P, AsyncView[T]]:
    return _like(opening, lambda self, /, *args, **kwargs: AsyncView(opening(self._caller(), *args, **kwargs)))
