import type { StatusFields } from "@quorate/client";
import type { Replica } from "@quorate/log";
import { EFFECTS_MACHINE, type PendingEffect } from "@quorate/keyed";
import { machineNameOf, needsOf } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import type { StandbyCheck } from "../standby/standby-check.ts";
import { waitForStandby } from "../standby/wait-for-standby.ts";
import { Courier, type CourierContext } from "./courier.ts";
import { nameEnds } from "./effect-calls.ts";
import { LongExchanges } from "./long-exchanges.ts";
import { passingRuns } from "../runtime/passing-runs.ts";

const WARNING_PAUSE_MS = 10_000;

/** Delivers the effects of the groups that this node leads. It does nothing for a log without `quorate.effects`. */
export class NodeEffects implements NodePart {
  readonly #context: CourierContext;
  readonly #replicas = new Map<number, Replica>();
  /** The groups whose logs have the machine. Null until the replica is open. */
  readonly #couriers = new Map<number, Courier | null>();
  #warnedMs = -Infinity;

  constructor(context: NodeContext, standbyCheck: StandbyCheck) {
    this.#context = {
      ...context,
      standbyCheck,
      longExchanges: new LongExchanges(context.clock),
      onFailure: (group, effect, reason) => this.#warn(group, effect, reason),
    };
  }

  /** The effects of the groups that this node leads. */
  get backlog(): { readonly pending: number; readonly failed: number } {
    const sum = (count: "pending" | "failed"): number =>
      [...this.#couriers.values()].reduce((all, courier) => all + (courier?.backlog[count] ?? 0), 0);
    return { pending: sum("pending"), failed: sum("failed") };
  }

  status(): StatusFields {
    const { pending, failed } = this.backlog;
    if (this.#couriers.size === 0) return {};
    const problem = [...this.#couriers.values()].find((courier) => courier !== null && courier.problem !== "")?.problem;
    const longExchanges = this.#context.longExchanges.describe().join("\n");
    return {
      effectsPending: pending,
      effectsFailed: failed,
      ...(problem === undefined ? {} : { effectProblem: problem }),
      ...(longExchanges === "" ? {} : { longExchanges }),
    };
  }

  /** Returns `served`, which confirms a delivery only when the standby has it. */
  serve(replica: Replica, served: ServedReplica): ServedReplica {
    const { clock, machines } = this.#context;
    this.#add(replica);
    if (!machines.some((machine) => needsOf(machine).effects)) return served;
    const submit: ServedReplica["submit"] = (request, releasedTo, machine, command, done) => {
      if (machineNameOf(machine) !== EFFECTS_MACHINE) return served.submit(request, releasedTo, machine, command, done);
      served.submit(request, releasedTo, machine, command, (error, reply) =>
        waitForStandby(clock, replica, () => done(error, reply)),
      );
    };
    return {
      ...served,
      submit,
      submitRun: passingRuns(served, ({ machine }) => machineNameOf(machine) !== EFFECTS_MACHINE),
    };
  }

  #add(replica: Replica): void {
    const { group } = replica;
    this.#replicas.set(group, replica);
    replica.followLeader(() => {
      if (this.#replicas.get(group) !== replica || replica.state().error === null) return;
      this.#replicas.delete(group);
      void this.#couriers.get(group)?.duty.stop();
      this.#couriers.delete(group);
    });
    if (!this.#couriers.has(group)) return;
    void this.#couriers.get(group)?.duty.stop();
    this.#couriers.set(group, null);
    this.wake(group);
  }

  /** See `EffectsOptions.onWork`. */
  wake(group: number): void {
    const courier = this.#couriers.get(group);
    if (courier !== undefined && courier !== null) return courier.wake();
    this.#couriers.set(group, null);
    // The state of a replica must not be read within its step.
    this.#context.clock.endOfTurn(() => {
      const replica = this.#replicas.get(group);
      if (replica === undefined || this.#couriers.get(group) !== null) return;
      this.#couriers.set(group, new Courier(this.#context, replica));
      this.wake(group);
    });
  }

  #warn(group: number, { id, channel }: PendingEffect, reason: string): void {
    const nowMs = this.#context.clock.nowMs();
    if (nowMs - this.#warnedMs < WARNING_PAUSE_MS) return;
    this.#warnedMs = nowMs;
    const [from, to] = nameEnds(channel);
    this.#context.warn(
      "effect-failed",
      `effect ${group}:${id} from ${from} to ${to} was not delivered (${reason}). It is kept. See: quorate effect list`,
    );
  }
}
