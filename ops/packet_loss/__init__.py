"""The parts of ops/packet-loss-check. `scenarios` has what it judges, and `network` the hosts and their faults."""
