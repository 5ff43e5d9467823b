"""The parts of `scripts/bench costs`. README.md describes the notation of the rows."""
