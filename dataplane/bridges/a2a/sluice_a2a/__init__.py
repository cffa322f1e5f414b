"""A bridge between A2A (JSON-RPC over HTTP) and the agents of Sluice routers. Each HTTP request becomes a message to an
agent and back. The bridge reads the JSON-RPC to find the server of a task, and changes only cards and lists."""
