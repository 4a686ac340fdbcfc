"""Progress notifications of watches."""

from servers import HANG, FakeTestCase


class Progress(FakeTestCase):
    def test_positions_without_events_are_reported_in_order_with_the_events(self) -> None:
        event = {"events": [{"record": {"key": b"a"}}]}
        replies = {"position": "1"}, event, {"position": "2"}, {"position": "3"}, {**event, "position": "4"}, HANG
        seen: list[str] = []

        with self.client(self.fake(Watch=[replies])).watch(on_progress=seen.append) as watch:
            for _ in range(2):
                seen.append(f"a{next(watch).position}")

        self.assertEqual(seen, ["1", "a2", "3", "a4"])
