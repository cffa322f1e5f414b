"""A stand-in for as much of OpenTelemetry's Python packages as the tests use, because Debian has none. The tests take
it only if `opentelemetry.sdk` cannot be imported."""
