"""Clients of a cluster under faults, and a judge of what they were told (test_history.py)."""
