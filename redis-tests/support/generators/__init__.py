"""Random commands, and the models and players that check their replies."""
