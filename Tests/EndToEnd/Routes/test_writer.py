"""Every read ends in a large state while a writer keeps changing what it reads."""
import threading
from concurrent.futures import ThreadPoolExecutor

from launcher import PATIENCE
from reads import Read, reads
from state import SCALE, State, Writer


def answer_beside_writer(read: Read, state: State) -> None:
    has_begun, has_ended = threading.Event(), threading.Event()

    def write() -> None:
        with Writer(state) as writer:
            while not has_ended.is_set():
                writer.change(read.subject)
                has_begun.set()

    with ThreadPoolExecutor(1) as pool, read.connected(state) as connection:
        writer = pool.submit(write)
        try:
            has_begun.wait(PATIENCE)
            read.answer(connection)
        finally:
            has_ended.set()
        writer.result()


def main(only: str = "") -> bool:
    """--only runs the reads with this text in their name."""
    state, failed = State(SCALE), []
    for read in reads(state):
        if only in read.name:
            try:
                answer_beside_writer(read, state)
            except (AssertionError, OSError) as error:
                failed.append(read)
                print(f"FAILED: {read.name}: {error!r}")
    return not failed
