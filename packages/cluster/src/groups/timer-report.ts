/**
 * Reports the timers of reducers and keyed machines that are off although their state is due, as after `fire` has thrown.
 * Each leader reports those of its group.
 *
 * A reducer can tell from its state. A keyed machine would have to decode all its rooms, so it notes each timer that it
 * turns off. No snapshot has these notes: after a restore, the leader searches the rooms once, slowly.
 */
import { decodeCbor, encodeCbor } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { KEY_LIST_MAX, type StoppedTimersAnswer } from "@quorate/keyed";
import type { GroupReplica, Replica } from "@quorate/log";
import { type ActiveMachine, type ExtendedDefinition, machinesOf } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { isKeyed } from "./group-machines.ts";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { readLocally } from "../runtime/read-locally.ts";

/** Leaves nearly all of the time to the calls of users. */
const PAGE_PAUSE_MS = 250;
/** A stopped machine answers no query, and no event says that it has resumed. */
const STOPPED_PAUSE_MS = 5_000;
const NAMED_ROOMS_MAX = 3;

/** A machine with a timer, in a group that this node leads. */
interface TimedMachine {
  readonly replica: Replica;
  readonly active: ActiveMachine;
  readonly isRestored: boolean;
}

export class TimerReport implements NodePart {
  readonly #context: NodeContext;
  readonly #definitions: readonly ExtendedDefinition[];
  /** The last room that was searched; null at the end. A restore makes a new machine, and so begins a new search. */
  readonly #cursors = new WeakMap<object, string | null>();
  readonly #duty: Duty;

  constructor(context: NodeContext) {
    const definitions: readonly ExtendedDefinition[] = context.machines;
    this.#context = context;
    this.#definitions = definitions.filter(({ name, reducer }) => !name.startsWith("quorate.") && reducer?.timer);
    this.#duty = context.duty("search for stopped timers", { round: () => this.#search(), wakeMs: PAGE_PAUSE_MS });
  }

  serve(replica: Replica, served: ServedReplica): ServedReplica {
    if (!this.#definitions.some(isKeyed)) return served;
    replica.followLeader(() => this.#duty.start());
    this.#duty.start();
    return served;
  }

  status(): StatusFields {
    const all = this.#listTimed();
    const stopped = this.#definitions
      .map((definition) => ({
        definition,
        keys: all.flatMap(({ active }) =>
          active.definition.name === definition.name ? (active.machine.listStoppedTimers?.(active.version) ?? []) : [],
        ),
      }))
      .filter(({ keys }) => keys.length > 0);
    if (stopped.length === 0) return {};
    return {
      stoppedTimers: stopped.reduce((sum, { keys }) => sum + keys.length, 0),
      timerProblems: stopped.map(({ definition, keys }) => describe(definition, keys)).join("\n"),
    };
  }

  #listTimed(): readonly TimedMachine[] {
    if (this.#definitions.length === 0) return [];
    return this.#listLed().flatMap((replica) => {
      const composite = replica.applied.find();
      if (composite instanceof Error) return [];
      const log = machinesOf(composite);
      const machines = this.#definitions.flatMap(({ name }) => log.find(name) ?? []);
      return machines.map((active) => ({ replica, active, isRestored: log.restoredRevision > 0 }));
    });
  }

  #listLed(): readonly GroupReplica[] {
    const { node, replicas } = this.#context;
    return (replicas() as readonly GroupReplica[]).filter((replica) => replica.state().leader === node);
  }

  /** Reads one page. The machine notes the rooms that it finds. */
  async #search(): Promise<number> {
    const unsearched = this.#listTimed().filter(
      ({ active, isRestored }) =>
        isRestored && isKeyed(active.definition) && this.#cursors.get(active.machine) !== null,
    );
    const next = unsearched.find(({ active }) => !active.account?.stop);
    if (next === undefined) return unsearched.length === 0 ? IDLE : STOPPED_PAUSE_MS;
    const { definition, machine } = next.active;
    const query = { kind: "stopped", after: this.#cursors.get(machine) ?? "", limit: KEY_LIST_MAX };
    const { bytes } = await readLocally(next.replica, definition.name, encodeCbor(query));
    this.#cursors.set(machine, (decodeCbor(bytes) as StoppedTimersAnswer).next);
    return PAGE_PAUSE_MS;
  }
}

function describe(definition: ExtendedDefinition, keys: readonly string[]): string {
  const cause = "The nodes have logged the error. Correct the code, and then send";
  if (!isKeyed(definition))
    return `the timer of machine "${definition.name}" has failed, and is off. ${cause} the machine any command`;
  const named = keys.slice(0, NAMED_ROOMS_MAX).map((key) => JSON.stringify(key));
  const rooms = `${named.join(", ")}${keys.length > named.length ? ` and ${keys.length - named.length} more` : ""}`;
  return `the timer of machine "${definition.name}" has failed, and is off in the rooms ${rooms}. ${cause} each room any command`;
}
