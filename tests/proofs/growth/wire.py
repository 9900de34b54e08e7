"""A connection whose requests must succeed. No stock client makes 100,000 producers or groups fast enough."""

import itertools
from collections.abc import Iterable

from harness import link
from harness.link import Request, errors
from harness.schema import Message
from harness.waiting import until

REQUESTS_IN_FLIGHT = 200


class Refused(Exception):
    """The node answered with an error code."""


class Link(link.Link):
    def receive(self) -> Message:
        reply = super().receive()
        if errors(reply):
            raise Refused(str(reply)[:300])
        return reply

    def call_all(self, requests: Iterable[Request]) -> list[Message]:
        replies: list[Message] = []
        rest = iter(requests)
        while window := list(itertools.islice(rest, REQUESTS_IN_FLIGHT)):
            self.send(*window)
            replies += [self.receive() for _ in window]
        return replies

    def insist(self, request: Request) -> Message:
        """Repeats a refused request, as clients do."""

        def attempt() -> Message | None:
            try:
                return self.exchange(request)
            except Refused:
                return None

        return until(f"{request.api} succeeds", attempt)
