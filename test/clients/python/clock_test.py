import unittest

from quorate._clock import LeaseClock


class LeaseClockTest(unittest.TestCase):
    def test_counts_what_either_clock_has_counted(self) -> None:
        times = {"monotonic": 0.0, "wall": 0.0}
        clock = LeaseClock(lambda: times["monotonic"], lambda: times["wall"])
        for what, monotonic, wall, counted in [
            ("both run", 1, 1, 1),
            ("a suspend", 0, 60, 60),
            ("the wall clock is set back", 1, -3600, 1),
            ("a suspend after that", 0, 60, 60),
            ("both run again", 1, 1, 1),
        ]:
            before = clock.now()
            times["monotonic"] += monotonic
            times["wall"] += wall
            self.assertEqual(clock.now() - before, counted, what)


unittest.main()
