"""What the bridges for A2A and MCP share. It is installed with them, and is no interface for other programs.

In the source tree, the folder of each bridge has a link to this one, so that a bridge runs from there as it is."""

MAX_BYTES = 16 << 20  # of a message, as SLUICE_MAX_MESSAGE_BYTES
