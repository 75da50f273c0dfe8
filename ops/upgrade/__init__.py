"""The parts of ops/upgrade-check. `scenario` has the steps, in their order."""
