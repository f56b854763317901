/**
 * Ten bugs in the use of Postgres and Redis. A model wrote them from public reports, without a look at the simulator. Each
 * `scenario.mjs` credits its report, and `BUG=1` selects the faulty version. A search begins at `seed`, which only saves time.
 */
export const BUGS = [
  { name: "retried-insert", seed: 2, witness: /charged more than once/u },
  { name: "dirty-pool-client", seed: 17, witness: /money vanished/u },
  { name: "immortal-counter", seed: 1, witness: /never resets/u },
  { name: "last-owner", seed: 1, witness: /no owner left/u },
  { name: "listen-gap", seed: 2, witness: /still accepts revoked tokens/u },
  { name: "outbox-gap", seed: 9, witness: /skipped acknowledged orders/u },
  { name: "popped-job", seed: 2, witness: /never processed/u },
  { name: "stale-cache-fill", seed: 3, witness: /comment-/u },
  { name: "unfenced-lease", seed: 9, witness: /overwritten after its user had seen it/u },
  { name: "watch-reconnect", seed: 9, witness: /items vanished/u },
];
