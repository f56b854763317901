import { hasCode } from "@quorate/base";
import type { ReplicaReport, StatusFields } from "@quorate/client";
import { LOG_KEYSPACES } from "@quorate/kv";
import type { Host, HostStatus } from "@quorate/log";
import { GROWTH_TOPIC, growthCodec, type Quorate, StoreOperator } from "@quorate/sdk";
import { isKeyed } from "./groups/group-machines.ts";
import { findHeardNodes } from "./groups/heard-nodes.ts";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import type { AnswerTopic } from "./runtime/node-requests.ts";

/** Like `GROWTH_TOPIC`, but for the asked node alone. */
const OWN_GROWTH_TOPIC = "own-growth";
const CHECK_MS = 2_000;
const SEARCH_LIFETIME_MS = 60_000;
/** Searching a log for stores costs a read. With more logs than this, none is searched, and a store is assumed to exist. */
const SEARCHED_LOGS_MAX = 256;

type ShortageFields = Pick<
  ReplicaReport,
  "diskRemedy" | "diskWaitsFor" | "diskBytesToAdd" | "diskBytesToDelete" | "diskBudgetBytesNeeded"
>;

/** Tells operators how full the disk is and what to do about it, and tells stores how much more data fits. */
export class DiskReport implements NodePart {
  readonly #node: NodeContext;
  readonly #host: () => Host | null;
  readonly #budgetBytes: number | undefined;
  /** The result of the last search for stores. They are searched only while the disk is full. */
  #stores: { readonly exist: boolean; readonly searchedMs: number } | null = null;
  /** Any client may ask how much data fits, so all requests share the poll that is running. */
  #poll: Promise<number> | null = null;

  constructor(node: NodeContext, host: () => Host | null, budgetBytes: number | undefined) {
    this.#node = node;
    this.#host = host;
    this.#budgetBytes = budgetBytes;
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [OWN_GROWTH_TOPIC]: () => growthCodec.encode(this.#growthBytesMax),
    [GROWTH_TOPIC]: async () => {
      this.#poll ??= this.#pollGrowth().finally(() => (this.#poll = null));
      return growthCodec.encode(await this.#poll);
    },
  };

  start(): void {
    this.#node.duty("disk report", { round: () => this.#searchIfFull(), isPeriodic: true }).start();
  }

  status(): StatusFields {
    const { diskUse, diskShortage, diskExhausted }: Partial<HostStatus> = this.#host()?.status() ?? {};
    return {
      ...(this.#budgetBytes === undefined ? {} : { diskBudgetBytes: this.#budgetBytes }),
      ...(diskUse === undefined ? {} : { diskUsedPercent: Math.floor(100 * diskUse.usedShare) }),
      ...(diskShortage === undefined ? {} : this.#describe(diskShortage, diskUse)),
      ...(diskExhausted === true ? { diskExhausted: 1 } : {}),
    };
  }

  /** Returns the least growth that any node has space for. */
  async #pollGrowth(): Promise<number> {
    const host = this.#host();
    const asked = (host === null ? [] : findHeardNodes(host)).map((node) =>
      this.#node.ask(node, OWN_GROWTH_TOPIC, new Uint8Array(0)),
    );
    // A peer may be down.
    const answers = (await Promise.allSettled(asked)).filter((answer) => answer.status === "fulfilled");
    return Math.min(this.#growthBytesMax, ...answers.map(({ value }) => growthCodec.decode(value)));
  }

  get #growthBytesMax(): number {
    return this.#host()?.status().diskUse?.growthBytesMax ?? Number.MAX_SAFE_INTEGER;
  }

  /**
   * Whether an operator can delete any data while the disk is full. A store deletes by appending to its log, which a full
   * disk refuses. And a machine that is not keyed may have no command that frees space.
   */
  get #isAllDataDeletable(): boolean {
    return this.#stores?.exist === false && this.#node.machines.every(isKeyed);
  }

  #describe(
    { isPassing, waitsFor, bytesToAdd, bytesToDelete }: NonNullable<HostStatus["diskShortage"]>,
    use: HostStatus["diskUse"],
  ): ShortageFields {
    const { capacityBytes = 0, fileSystemBytes = 0 } = use ?? {};
    const neededBytes = capacityBytes + bytesToAdd;
    const exceedsBudget = neededBytes > (this.#budgetBytes ?? Infinity);
    let diskRemedy: ShortageFields["diskRemedy"] = exceedsBudget ? "raise-budget" : "add-space";
    if (isPassing || bytesToDelete === 0) diskRemedy = "wait";
    else if (bytesToDelete !== null && this.#isAllDataDeletable) diskRemedy = "delete";
    return {
      diskRemedy,
      ...(diskRemedy === "wait" ? { diskWaitsFor: waitsFor } : {}),
      diskBytesToAdd: exceedsBudget ? Math.max(0, neededBytes - fileSystemBytes) : bytesToAdd,
      ...(exceedsBudget ? { diskBudgetBytesNeeded: neededBytes } : {}),
      ...(bytesToDelete === null ? {} : { diskBytesToDelete: bytesToDelete }),
    };
  }

  async #searchIfFull(): Promise<number> {
    const nowMs = this.#node.clock.nowMs();
    if (!this.#host()!.status().diskFull) this.#stores = null;
    else if (this.#stores === null || nowMs - this.#stores.searchedMs > SEARCH_LIFETIME_MS) {
      // Stores are in keyed groups. In a cluster that has none, a search would create them.
      const hasKeyedGroups = this.#node.replicas().length > 1;
      this.#stores = { exist: hasKeyedGroups && (await this.#node.client.use(mayHaveStores)), searchedMs: nowMs };
    }
    return CHECK_MS;
  }
}

async function mayHaveStores(quorate: Quorate): Promise<boolean> {
  const logs = (await quorate.keyspaces()).filter((name) => name.startsWith(LOG_KEYSPACES));
  if (logs.length > SEARCHED_LOGS_MAX) return true;
  for (const name of logs) {
    try {
      if (await new StoreOperator(quorate.log(name.slice(LOG_KEYSPACES.length)), undefined, {}).hasStores())
        return true;
    } catch (error) {
      // A keyspace may have a name that no log can have.
      if (!hasCode(error, "BAD_OPTION")) throw error;
    }
  }
  return false;
}
