import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { actors } from "./actors.ts";
import { createBallast } from "./ballast.ts";
import { accounts, createBank } from "./bank.ts";
import { lists } from "./cells.ts";
import { counters } from "./counters.ts";
import { deploys } from "./deploys.ts";
import { effects } from "./effects.ts";
import { etcd } from "./etcd.ts";
import { jobs } from "./jobs.ts";
import { Lists } from "./lists.ts";
import { locks } from "./locks.ts";
import { logs } from "./logs.ts";
import { maps } from "./maps.ts";
import { createSeats } from "./seats.ts";
import { tables } from "./tables.ts";
import { createTickets } from "./tickets.ts";
import { alarms, Timers } from "./timers.ts";
import { createVisits, visited } from "./visits.ts";
import type { WorkloadKind } from "./workload.ts";

const { transactions, sessions } = STEPS_BY_PROTOCOL;
/** Most faults aim at the steps that every transaction takes. */
const steps = [...transactions, "reserve", "decide", "decide", "resolve", "resolve"] as const;

/** Any of them may run together, in any layout. */
export const WORKLOADS: Readonly<Record<string, WorkloadKind>> = {
  lists: {
    machines: [lists],
    steps,
    events: ["atomic committed", "transact committed", "unknown outcome", "scan completed", "watch resumed"],
    create: (run, cluster) => new Lists(run, cluster),
  },
  bank: { machines: [accounts], steps, crowdSize: 3, events: ["otherwise committed"], create: createBank },
  seats: { machines: [], steps, crowdSize: 2, events: [], create: createSeats },
  tickets: {
    machines: [],
    steps: [...steps, "claim"],
    // The stored refusals of one client's crowd would exceed a tiny limit by themselves, and so cause each other.
    keeps: ["session.unreleasedBytesMax"],
    crowdSize: 1,
    events: ["turns taken"],
    create: createTickets,
  },
  timers: {
    machines: [alarms],
    steps,
    // Log time follows the clock of the leader.
    excludes: ["clock-drift"],
    events: ["key expired"],
    create: (run, cluster) => new Timers(run, cluster.stepTraps),
  },
  visits: {
    machines: visited,
    steps: [...steps, ...sessions],
    events: ["session ended by a move"],
    create: createVisits,
  },
  ballast: {
    machines: [],
    steps: ["upload"],
    // Each tiny piece takes a round trip, so its values would take minutes to move.
    keeps: ["moves.pieceBytesMax", "snapshot.chunkBytes"],
    // Its step is only a read: the moves do its work.
    crowdSize: 0,
    events: [],
    create: createBallast,
  },
  counters,
  effects,
  actors,
  jobs,
  locks,
  tables,
  deploys,
  etcd,
  logs,
  maps,
};
