import { test } from "node:test";
import { lockMachine, type LockMode, type LockShape } from "@quorate/lock";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { want } from "../log-of-one.ts";

const locks = ["a", "b", "c"];
const modes: readonly LockMode[] = ["exclusive", "shared", "permits"];
const secrets = ["a1", "a2", "b1", "b2"].map((digits) => digits.repeat(16));

function below(random: () => number, end: number): number {
  return Math.floor(random() * end);
}

function command(random: () => number): LockShape["command"] {
  const claim = 1 + below(random, 3);
  const token = 1 + below(random, 60);
  const value = new Uint8Array(below(random, 3)).fill(below(random, 256));
  const secret = secrets[below(random, secrets.length)]!;
  // Each secret always has the same lock, so that a repetition and an id often match.
  const lease = { sequence: 0, secret, locks: [secret[0]!] };
  const requester = { tokenName: random() < 0.1 ? "other" : "", hasOwner: secret === secrets[0] };
  const owner = Uint8Array.of(random() < 0.1 ? 1 : 0);
  switch (below(random, 21)) {
    case 0:
      return { kind: "cancel", claim };
    case 1:
      return { kind: "release", claim, token };
    case 2:
      return { kind: "confirm", claims: [1, 2, 3] };
    case 3:
      return { kind: "force", lock: locks[below(random, 3)]!, token: 0, now: random() < 0.5, reason: "suite" };
    case 4:
      return { kind: "proclaim", claim, token, value };
    case 5:
      return { kind: "collect", claim };
    case 6:
      return { kind: "extend", lease, ttlMs: below(random, 3) * 100 };
    case 7:
      return { kind: "release-lease", lease };
    case 8:
      return { kind: "withdraw", secret, locks: lease.locks, value: owner, requester };
    case 9:
      return { kind: "dequeue", claims: [claim, 1 + below(random, 3)] };
    case 10:
      return { kind: "cancel", claim };
    case 11:
    case 12:
    case 13:
    case 14:
    case 15:
    case 16: {
      // An expiry ends a secret for good, so most leases outlast the script.
      const ttlMs = secret === secrets[1] ? 300 : 3_600_000;
      const terms = { wants: lease.locks.map((lock) => want(lock)), wait: true, delayMs: 50, sessionTtlMs: 100 };
      const copy = { kind: "acquire", claim, ...terms, value: owner, deadline: { ttlMs, secret } } as const;
      return random() < 0.3 ? copy : { ...copy, requester };
    }
    default: {
      const wants = locks
        .filter(() => random() < 0.6)
        .map((lock) => {
          const mode = modes[below(random, 3)]!;
          return mode === "permits" ? want(lock, mode, 1 + below(random, 2), 2) : want(lock, mode);
        });
      return {
        kind: "acquire",
        claim,
        wants: wants.length === 0 ? [want("a")] : wants,
        wait: random() < 0.8,
        delayMs: below(random, 2) * 200,
        sessionTtlMs: 100,
        value,
        deadline: random() < 0.3 ? { ttlMs: 150, secret: "" } : undefined,
      };
    }
  }
}

function query(random: () => number): LockShape["query"] {
  const lock = locks[below(random, 3)]!;
  const queries: readonly LockShape["query"][] = [
    { kind: "describe", lock },
    { kind: "list", prefix: "", after: "", limit: 2 },
    { kind: "validate", lock, token: 1 + below(random, 60) },
    { kind: "claim", session: 1 + below(random, 3), claim: 1 + below(random, 3) },
    { kind: "leader", lock },
    { kind: "audit" },
  ];
  return queries[below(random, queries.length)]!;
}

function watch(random: () => number): LockShape["watch"] {
  return random() < 0.5
    ? { kind: "leader", lock: locks[below(random, 3)]! }
    : { kind: "claim", session: 1 + below(random, 3), claim: 1 + below(random, 3) };
}

for (const { name, run } of machineSuite(lockMachine, { command, query, watch, runs: 24, steps: 40 })) test(name, run);
