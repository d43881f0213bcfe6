"""Runs jobs side by side, for tools/run-tests and tools/test-release. Each job takes a share of the machine."""
import concurrent.futures
from collections.abc import Callable, Iterator, Sequence
from typing import Generic, TypeVar

Job = TypeVar('Job')
Result = TypeVar('Result')
WHOLE = 1.000001   # Shares such as thirds do not add up exactly.


class Pool(Generic[Job]):
    """Starts jobs in the order given, but passes over a job that does not fit or is not ready.

    'share' is above 0, and at most 1 for a job that runs alone."""

    def __init__(self, jobs: Sequence[Job], share: Callable[[Job], float]) -> None:
        self.waiting, self.share = list(jobs), share
        self.running: list[Job] = []

    def admit(self, is_ready: Callable[[Job], bool] = lambda job: True) -> list[Job]:
        """Moves the jobs that can start now to 'running', and returns them."""
        admitted, taken = [], sum(map(self.share, self.running))
        for job in list(self.waiting):
            if taken + self.share(job) <= WHOLE and is_ready(job):
                taken += self.share(job)
                self.waiting.remove(job)
                self.running.append(job)
                admitted.append(job)
        return admitted

    def run(self, work: Callable[[Job], Result], is_ready: Callable[[Job], bool] = lambda job: True,
            tick_s: float = 1) -> Iterator[list[tuple[Job, Result]]]:
        """Yields the jobs that have ended with their results, or an empty list after 'tick_s' without one."""
        threads = concurrent.futures.ThreadPoolExecutor(len(self.waiting) or 1)
        started: dict[concurrent.futures.Future[Result], Job] = {}
        never: concurrent.futures.Future[Result] = concurrent.futures.Future()   # wait() does not wait for nothing.
        while self.waiting or self.running:
            started |= {threads.submit(work, job): job for job in self.admit(is_ready)}
            done, _ = concurrent.futures.wait([never, *started], tick_s, concurrent.futures.FIRST_COMPLETED)
            ended = [(started.pop(future), future.result()) for future in list(started) if future in done]
            for job, _result in ended:
                self.running.remove(job)
            yield ended

    def estimate_seconds(self, seconds: Callable[[Job], float]) -> float:
        """How long run() would take if each job took 'seconds'. Uses the pool up."""
        now, ends = 0.0, []
        while self.waiting or self.running:
            ends += [now + seconds(job) for job in self.admit()]
            now = min(ends)
            first = ends.index(now)
            del ends[first], self.running[first]
        return now
