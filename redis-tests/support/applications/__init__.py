"""Programs that use the server through real client libraries and job queues."""

import os

PROGRAMS = os.path.dirname(os.path.abspath(__file__))  # holds go/, node/, php/ and ruby/
