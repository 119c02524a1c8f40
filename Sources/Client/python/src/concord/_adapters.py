"""Plugs a balancer into urllib, requests and httpx. The last two are imported only when they are asked for."""

import copy
import importlib
import socket
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Self
from urllib.parse import urlsplit

from ._limits import HTTP_ATTEMPTS
from ._values import Instance

if TYPE_CHECKING:
    from ._balancers import AsyncBalancer, Balancer


def _is_for(service: str, url: object) -> bool:
    return urlsplit(str(url)).hostname == service.lower()


def _at(instance: Instance, url: object) -> str:
    return urlsplit(str(url))._replace(netloc=instance.authority).geturl()


def _retries(method: str, has_body: bool, is_unsent: Callable[[Exception], bool]) -> dict[str, Any]:
    """A request that may have arrived is repeated only if it changes nothing."""
    is_safe = method in ("GET", "HEAD", "OPTIONS") and not has_body
    return {"attempts": HTTP_ATTEMPTS, "may_retry": None if is_safe else is_unsent}


class URLLibHandler(urllib.request.BaseHandler):
    # It comes before the handlers of proxies and protocols, to which it passes the request for an instance.
    handler_order = 50

    def __init__(self, balancer: "Balancer") -> None:
        self._balancer = balancer

    def http_open(self, request: urllib.request.Request) -> Any:
        def send(instance: Instance) -> Any:
            routed = copy.copy(request)
            routed.full_url = _at(instance, request.full_url)
            handlers = (it for it in vars(self.parent)["handle_open"][request.type] if it is not self)
            return next(filter(None, (getattr(it, f"{request.type}_open")(routed) for it in handlers)))

        def is_unsent(error: Exception) -> bool:
            reason = error.reason if isinstance(error, urllib.error.URLError) else None
            return isinstance(reason, ConnectionRefusedError | socket.gaierror)

        if not _is_for(self._balancer.service, request.full_url):
            return None
        return self._balancer.with_instance(send, **_retries(request.get_method(), bool(request.data), is_unsent))

    https_open = http_open


class RequestsAdapter:
    def __init__(self, balancer: "Balancer", inner: Any) -> None:
        self._balancer = balancer
        self._inner = inner or importlib.import_module("requests.adapters").HTTPAdapter()
        self._errors = importlib.import_module("urllib3.exceptions")

    def send(self, request: Any, **options: Any) -> Any:
        def send(instance: Instance) -> Any:
            routed = request.copy()
            routed.url = _at(instance, request.url)
            routed.headers.setdefault("Host", urlsplit(request.url).netloc.rpartition("@")[2])
            response = self._inner.send(routed, **options)
            # Redirects and cookies then refer to the service.
            response.url = request.url
            response.request = request
            return response

        if not _is_for(self._balancer.service, request.url):
            return self._inner.send(request, **options)
        return self._balancer.with_instance(send, **_retries(request.method, bool(request.body), self._is_unsent))

    def _is_unsent(self, error: Exception) -> bool:
        reason = getattr(next(iter(error.args), None), "reason", None)
        return isinstance(reason, self._errors.ConnectTimeoutError | self._errors.NewConnectionError)

    def close(self) -> None:
        self._inner.close()


class _HTTPX:
    def __init__(self, inner: Any, default: str) -> None:
        self._httpx = importlib.import_module("httpx")
        self._inner = inner or getattr(self._httpx, default)()

    def _routed(self, request: Any, instance: Instance) -> Any:
        url = _at(instance, request.url)
        parts = {"headers": request.headers, "stream": request.stream, "extensions": request.extensions}
        return self._httpx.Request(request.method, url, **parts)

    def _retries(self, request: Any) -> dict[str, Any]:
        has_body = request.headers.get("Content-Length", "0") != "0" or "Transfer-Encoding" in request.headers
        unsent = (self._httpx.ConnectError, self._httpx.ConnectTimeout)
        return _retries(request.method, has_body, lambda error: isinstance(error, unsent))


class HTTPXTransport(_HTTPX):
    def __init__(self, balancer: "Balancer", inner: Any) -> None:
        super().__init__(inner, "HTTPTransport")
        self._balancer = balancer

    def handle_request(self, request: Any) -> Any:
        send = self._inner.handle_request
        if not _is_for(self._balancer.service, request.url):
            return send(request)
        return self._balancer.with_instance(lambda it: send(self._routed(request, it)), **self._retries(request))

    def close(self) -> None:
        self._inner.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncHTTPXTransport(_HTTPX):
    def __init__(self, balancer: "AsyncBalancer", inner: Any) -> None:
        super().__init__(inner, "AsyncHTTPTransport")
        self._balancer = balancer

    async def handle_async_request(self, request: Any) -> Any:
        send = self._inner.handle_async_request
        if not _is_for(self._balancer.service, request.url):
            return await send(request)
        return await self._balancer.with_instance(lambda it: send(self._routed(request, it)), **self._retries(request))

    async def aclose(self) -> None:
        await self._inner.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()
