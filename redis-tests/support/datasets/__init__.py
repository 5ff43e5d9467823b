"""Sample data, and functions that read it back."""
