throw new Error(
  "@kvstore/client needs Node.js, since browsers cannot speak gRPC; use fetch with kvstore's HTTP API (/v1/keys)",
);
