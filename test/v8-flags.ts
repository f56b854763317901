/**
 * The flags of V8 for processes that run tests or simulations. Such a process ends before most optimizations have paid
 * for their time in the compiler, and it has no core to spare for a parallel garbage collector. Nodes keep the defaults.
 */
export const V8_FLAGS: readonly string[] = [
  "--no-turbo-inlining",
  "--single-threaded-gc",
  "--min-semi-space-size=32",
  // Maglev compiles much faster than Turbofan, which can then wait for the hottest functions.
  "--no-maglev-inlining",
  "--invocation-count-for-turbofan=30000",
];
