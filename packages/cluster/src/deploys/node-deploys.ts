import { APP_MACHINE, CODE_MACHINE, codeCodecs, type Deploy } from "@quorate/app";
import { pause, type StatusFields } from "@quorate/client";
import type { Replica } from "@quorate/log";
import { EFFECTS_MACHINE } from "@quorate/keyed";
import type { ServedReplica } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Duty } from "../runtime/duty.ts";
import { callEffects } from "../runtime/group-calls.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { readLocally } from "../runtime/read-locally.ts";
import { callCode, queryCode } from "./code-calls.ts";

const LIMIT = { timeoutMs: 5_000 };
/** By then, the groups of the targets have usually switched, too. */
const RETRY_EFFECTS_MS = 500;
/** A snapshot announces its deploy before it has replaced the state, so a round may come too early. */
const CHECK_MS = 2_000;

/**
 * Brings the groups that this node leads to the deploy of the main group, or the main group to theirs (deploy rule 1).
 * It compares the node's own replicas, so it wakes no idle group.
 */
export class NodeDeploys implements NodePart {
  readonly #context: NodeContext;
  /** Null if the node does not allow deploys. */
  readonly #duty: Duty | null;
  #mainId = 0;
  #wakes = 0;
  /** The number of wakes before the last round, if that found nothing to do. */
  #settledWakes = -1;
  #behind: readonly number[] = [];

  constructor(context: NodeContext) {
    this.#context = context;
    const allowsDeploys = context.machines.some(({ name }) => name === CODE_MACHINE);
    this.#duty = allowsDeploys ? context.duty("deploys", { round: () => this.#round() }) : null;
  }

  /** May be called within a step. */
  wake(): void {
    this.#wakes += 1;
    this.#duty?.wake();
  }

  serve(replica: Replica, served: ServedReplica): ServedReplica {
    if (this.#duty !== null) replica.followLeader(() => this.wake());
    return served;
  }

  start(): void {
    this.wake();
  }

  status(): StatusFields {
    if (this.#duty === null) return {};
    const { problem } = this.#duty;
    const groups = this.#behind.length === 0 ? "" : ` in group ${this.#behind.join(", ")}`;
    return {
      deploy: this.#mainId,
      ...(problem === "" ? {} : { deployProblem: `the latest deploy is not in force${groups}: ${problem}` }),
    };
  }

  async #round(): Promise<number> {
    const { node, replicas, mainReplica } = this.#context;
    const main = mainReplica();
    if (main === null || !hasCode(main)) return CHECK_MS;
    const mainId = (await readDeploy(main, "about")).id;
    if (this.#settledWakes === this.#wakes && mainId === this.#mainId) return CHECK_MS;
    [this.#mainId, this.#settledWakes] = [mainId, -1];
    const wakesBefore = this.#wakes;
    let isEqual = true;
    const behind: number[] = [];
    for (const replica of replicas().filter((each) => each !== main && each.state().leader === node && hasCode(each))) {
      const { id } = await readDeploy(replica, "about");
      if (id < this.#mainId) behind.push(replica.group);
      isEqual &&= id === this.#mainId;
      if (id !== this.#mainId)
        this.#duty!.spawn(`group ${replica.group}`, () =>
          id < this.#mainId ? this.#install(main, replica) : this.#raiseMain(replica),
        );
    }
    this.#behind = behind;
    this.#settledWakes = isEqual ? wakesBefore : -1;
    return CHECK_MS;
  }

  async #install(main: Replica, replica: Replica): Promise<void> {
    const { clock, client, signal, bugs } = this.#context;
    const { group } = replica;
    const deploy = await readDeploy(main, "whole");
    await client.use((quorate) => callCode(quorate, group, { kind: "install", ...deploy }, LIMIT));
    // Effects that the old code has refused would otherwise wait for minutes. They are retried then in any case.
    bugs.guard("deploys", async () => {
      await pause(clock, RETRY_EFFECTS_MS, signal);
      if (!replica.state().versions.has(EFFECTS_MACHINE)) return;
      const retry = { kind: "retry-all", pattern: [null, null, APP_MACHINE, null] } as const;
      await client.use((quorate) => callEffects(quorate, group, retry, LIMIT));
    });
  }

  /** Mostly, only this node's replica of the main group lags. But a restore or a failover may have left the group behind. */
  async #raiseMain(replica: Replica): Promise<void> {
    const deploy = await readDeploy(replica, "whole");
    await this.#context.client.use(async (quorate) => {
      const { id } = await queryCode(quorate, MAIN_GROUP, { kind: "about" }, LIMIT);
      if (id < deploy.id) await callCode(quorate, MAIN_GROUP, { kind: "install", ...deploy }, LIMIT);
    });
  }
}

function hasCode(replica: Replica): boolean {
  const { error, versions } = replica.state();
  return error === null && versions.has(CODE_MACHINE);
}

async function readDeploy(replica: Replica, kind: "about" | "whole"): Promise<Deploy> {
  return codeCodecs.answer.decode((await readLocally(replica, CODE_MACHINE, codeCodecs.query.encode({ kind }))).bytes);
}
