# tests/proto.sh compares the .proto files with the last release by these rules.
version: v2
breaking:
  # The strictest category: it covers the wire format, JSON and generated code.
  use:
    - FILE
