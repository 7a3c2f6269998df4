"""The parts of scripts/bench-interfaces.py."""
