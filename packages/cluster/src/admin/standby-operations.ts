import { type Clock, nameNodes, QuorateError } from "@quorate/base";
import {
  catalogMachine,
  type CatalogState,
  FAILOVER_AFTER_MS,
  QUICK_FAILOVER_AFTER_MS,
  type StandbyCommand,
  type StandbySettings,
} from "@quorate/catalog";
import { pause } from "@quorate/client";
import { describeStandby, readStandbyReports, readStandbyStatus, type StandbyStatus } from "@quorate/placement";
import { isTransient, type Quorate } from "@quorate/sdk";
import { createAskNode } from "../groups/cluster-view.ts";
import { NodeAccess } from "../groups/node-access.ts";
import { unlessBug } from "../runtime/bugs.ts";
import { readStaleCatalog } from "./available-view.ts";
import { reportsOf } from "./members/member-reports.ts";
import { adviseOnOldData } from "./old-data.ts";
import { passingRefusal } from "./passing-refusal.ts";
import { requireRegisteredNodes } from "./site-settings.ts";
import { refusal } from "../standby/context.ts";
import {
  addressesCodec,
  arbiterIdCodec,
  failoverCodecs,
  type FailoverRequest,
  type FailoverResult,
  forceCodec,
  STANDBY_TOPICS,
} from "../standby/messages.ts";

const POLL_MS = 100;
/** After this time without an answer of the leader, the status uses any node's copy of the catalog. */
const LEADER_TIMEOUT_MS = 1_000;
/** A node answers a request for a failover within this time. */
const FAILOVER_MS_MAX = 20_000;
/** A node connects to a new arbiter, and reads and writes its record, within this time. */
const TRY_ARBITER_MS_MAX = 15_000;
/** An asynchronous standby that lags by more would keep a switchover half done. */
const SWITCHOVER_LAG_MS_MAX = 5_000;
/** A group is out of sync for a moment after each change of its leader, so a switchover waits this long. */
const READY_MS_MAX = 5_000;

/** Returns the default wait if `change` allows automatic failovers, and nobody has chosen a wait. */
function defaultsFor(before: StandbySettings | undefined, change: Partial<StandbySettings>): Partial<StandbySettings> {
  const isAutomatic = ({ arbiter = "", mode }: Partial<StandbySettings> = {}): boolean =>
    arbiter !== "" && mode !== "performance";
  const isChosen = isAutomatic(before) || (before?.failoverAfterMs ?? FAILOVER_AFTER_MS) !== FAILOVER_AFTER_MS;
  return !isChosen && isAutomatic({ ...before, ...change }) ? { failoverAfterMs: QUICK_FAILOVER_AFTER_MS } : {};
}

/** The commands of an operator for a cluster with a standby site (docs/operating/standby.md). */
export class StandbyOperator {
  readonly #quorate: Quorate;
  readonly #clock: Clock;
  readonly #limit: { readonly timeoutMs: number };

  /** @param timeoutMs - the time limit of each call to the cluster, and of each wait for a result. */
  constructor(quorate: Quorate, clock: Clock, timeoutMs: number) {
    this.#quorate = quorate;
    this.#clock = clock;
    this.#limit = { timeoutMs };
  }

  /**
   * Changes the settings in `change`. The cluster then moves its replicas by itself.
   *
   * @throws QuorateError `BAD_OPTION` for a layout that cannot work, or an arbiter that a node cannot use.
   */
  async set(change: Partial<StandbySettings>): Promise<StandbySettings> {
    const command = { kind: "set-standby", change } as const;
    const { view } = await requireRegisteredNodes(this.#quorate, this.#limit);
    const { arbiter: addresses = "" } = change;
    const running = addresses === "" ? [] : view.nodes.filter(({ report }) => report !== null);
    const [answer] = await Promise.all(
      running.map(({ node }) =>
        this.#ask(node, STANDBY_TOPICS.tryArbiter, addressesCodec.encode({ addresses }), TRY_ARBITER_MS_MAX).catch(
          (error: unknown) => {
            const why = `the standby was not changed, because node ${node} cannot use the arbiter: ${unlessBug(error).message}`;
            throw isTransient(error) ? passingRefusal(refusal(why)) : refusal(why);
          },
        ),
      ),
    );
    const withId = answer === undefined ? change : { ...change, arbiterId: arbiterIdCodec.decode(answer).id };
    return (await this.#call({ ...command, change: { ...defaultsFor(view.standby, change), ...withId } }))!;
  }

  /** Makes the cluster an ordinary one again. */
  async remove(): Promise<void> {
    await this.#call({ kind: "remove-standby" });
  }

  /** Works without a leader. */
  async status(): Promise<StandbyStatus> {
    const catalog = await this.#quorate
      .machine(catalogMachine)
      .read(null, { timeoutMs: LEADER_TIMEOUT_MS })
      .catch((error: unknown) => readStaleCatalog(this.#quorate, this.#limit, error));
    const status = await readStandbyStatus(catalog, createAskNode(this.#quorate.client));
    if (status === null) throw refusal("the cluster has no standby site. To set one, see: quorate site set --help");
    return status;
  }

  /**
   * Returns the first status for which `holds` is true. `what` names that state in the error.
   *
   * @param step - called before each reading.
   */
  async until(
    what: string,
    holds: (status: StandbyStatus) => boolean,
    step?: () => Promise<void>,
  ): Promise<StandbyStatus> {
    for (const endMs = this.#clock.nowMs() + (this.#limit.timeoutMs || Infinity); ; await pause(this.#clock, POLL_MS)) {
      await step?.();
      const status = await this.status();
      if (holds(status)) return status;
      if (this.#clock.nowMs() < endMs) continue;
      throw new QuorateError("DEADLINE", [`${what} has not finished yet.`, ...describeStandby(status)].join("\n"), {
        outcome: "unknown",
      });
    }
  }

  /** Makes the standby site the primary, and waits until all voters are there. It loses nothing. */
  async switchOver(site: string): Promise<StandbyStatus> {
    await this.#quorate.machine(catalogMachine).read("without-groups", this.#limit);
    const before = await this.status();
    if (site === before.standby) {
      const { nodes } = await this.#readOldCatalog();
      const inSite = nodes.filter((node) => node.site === site && node.state === "up").map(({ node }) => node);
      const reports = await readStandbyReports(inSite, createAskNode(this.#quorate.client));
      const silent = inSite.filter((node) => !reports.has(node));
      if (silent.length > 0)
        throw passingRefusal(
          refusal(`no switchover, because there is no answer from ${nameNodes(silent)} in site ${site}`),
        );
      await this.#requireReady(before);
    }
    await this.#call({ kind: "switch-over", to: site });
    return this.until(
      "the switchover",
      ({ primary, groups }) => primary === site && !groups.moving && !groups.waiting && !groups["no-leader"],
    );
  }

  /**
   * Lets `site` take over from a primary that is gone. If the result is not open, nothing has changed, or
   * the failover waits until the loss is accepted.
   */
  async failOver(site: string, options: Partial<FailoverRequest> = {}): Promise<FailoverResult> {
    const endMs = this.#clock.nowMs() + (this.#limit.timeoutMs || Infinity);
    const first = { acceptsLoss: false, isForced: false, isDryRun: false, lockPauseMs: null, ...options };
    const { nodes, timeline } = await this.#readOldCatalog();
    const inSite = nodes.filter((node) => node.site === site && node.state !== "removed").map(({ node }) => node);
    if (inSite.length === 0) throw refusal(`no node is in site ${site}`);
    inSite.sort((one, other) => one - other);
    /** The last error after which the failover may have begun. */
    let doubt: QuorateError | undefined;
    for (; ; await pause(this.#clock, POLL_MS)) {
      const refusals: QuorateError[] = [];
      const reports = await readStandbyReports(inSite, createAskNode(this.#quorate.client));
      for (const node of reports.keys()) {
        const answer = await this.#askForFailover(node, { ...first, after: doubt && (timeline?.number ?? 0) });
        if (!(answer instanceof QuorateError)) return answer;
        // Another node may be in better shape, or replace the failover of one that has died.
        if (answer.outcome === "not-applied") refusals.push(answer);
        else doubt = answer;
        if (answer.code === "CLOSED" || (doubt !== undefined && this.#clock.nowMs() >= endMs)) throw doubt ?? answer;
      }
      if (doubt === undefined) {
        const error =
          refusals[0] ?? new QuorateError("NO_REPLICA", `no node of site ${site} answers`, { outcome: "not-applied" });
        throw 2 * reports.size <= inSite.length ? passingRefusal(error) : error;
      }
      if (this.#clock.nowMs() >= endMs) throw doubt;
    }
  }

  /** Returns the safest step after a failover with these losses was refused. Changes nothing. */
  async adviseOnLoss(site: string, { losses }: FailoverResult): Promise<string> {
    const forced = await this.failOver(site, { isForced: true, isDryRun: true });
    if (forced.losses.length === 0)
      return `If nobody has run site fall-back, nothing is lost. To confirm that, run: quorate site failover ${site} --force`;
    const { nodes } = await this.#readOldCatalog();
    const inSite = nodes.filter((node) => node.site === site && node.state !== "removed").map(({ node }) => node);
    const reports = await readStandbyReports(inSite, createAskNode(this.#quorate.client));
    const accept = `${forced.losses.length < losses.length ? "--force, if nobody has run site fall-back, and " : ""}--accept-loss`;
    const oldData = await this.adviseOnOldData(site);
    if (oldData !== "") return `${oldData}\nOnly to continue without the old data, add ${accept}`;
    if ([...reports.values()].some(({ isPaused }) => isPaused))
      return `Site ${site} has paused for this failover, and continues only if you add ${accept}`;
    const silent = inSite.filter((node) => !reports.has(node));
    const first = silent.length === 0 ? "" : `Start ${nameNodes(silent)} of site ${site}, and try again. `;
    return `${first}Starting the primary again loses nothing. If it is gone for good, add ${accept}`;
  }

  /**
   * Returns how to use the old data of a site that has not finished its return; empty if it needs none. Works without a
   * leader or a catalog.
   *
   * @param site - by default, the site whose nodes have set data aside.
   */
  async adviseOnOldData(site?: string): Promise<string> {
    const task = { ...this.#limit, clock: this.#clock, caller: "command", warn: (): void => undefined } as const;
    const nodes = [...(await reportsOf(new NodeAccess(this.#quorate.client), task)).values()];
    const withOldData = nodes.filter(({ oldData }) => oldData !== undefined).map((node) => node.site);
    for (const name of site === undefined ? new Set(withOldData) : [site]) {
      const advice = await adviseOnOldData(
        this.#quorate,
        nodes.filter((node) => node.site === name),
      );
      if (advice !== "") return advice;
    }
    return "";
  }

  /**
   * Lets the primary continue until its silent standby is back.
   *
   * @param isForced - confirms that the standby has not taken over, and will not, if no arbiter can.
   */
  async fallBack(isForced: boolean): Promise<StandbyStatus> {
    const { nodes, standby: settings, timeline } = await this.#readOldCatalog();
    if (settings === undefined || settings.mode === "performance") throw refusal("no write waits for a standby site");
    if (settings.arbiter === "" && !isForced)
      throw refusal(
        `without an arbiter, site ${settings.standby} may have taken over, or may do so later. If you rule that out, use --force`,
      );
    const present = nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
    const content = forceCodec.encode({ isForced });
    const permitted = new Set<number>();
    const permit = async (node: number): Promise<void> => {
      try {
        await this.#ask(node, STANDBY_TOPICS.fallBack, content, 2_000);
        permitted.add(node);
      } catch (error) {
        if (!isTransient(error)) throw error;
      }
    };
    // A node that is busy now gets its permit in a later round.
    const permitAll = async (): Promise<void> => {
      const reports = await readStandbyReports(present, createAskNode(this.#quorate.client));
      const [left] = [...reports].filter(([, report]) => report.isPaused || report.timeline > (timeline?.number ?? 0));
      if (left !== undefined)
        throw refusal(`node ${left[0]} has begun a failover, so a fall-back would make two primaries`);
      await Promise.all([...reports.keys()].filter((node) => !permitted.has(node)).map(permit));
    };
    return this.until("the fall-back", ({ groups }) => !groups.waiting && !groups["no-leader"], permitAll);
  }

  async #requireReady(first: StandbyStatus): Promise<void> {
    const endMs = this.#clock.nowMs() + READY_MS_MAX;
    for (let status = first; ; status = await pause(this.#clock, POLL_MS).then(() => this.status())) {
      // A switchover that is half done can be turned back.
      if ((status.isReady && (status.lagMs ?? Infinity) <= SWITCHOVER_LAG_MS_MAX) || status.groups.moving !== undefined)
        return;
      if (this.#clock.nowMs() < endMs) continue;
      const lines = [`no switchover, because site ${status.standby} is not ready.`, ...describeStandby(status)];
      throw passingRefusal(refusal(lines.join("\n")));
    }
  }

  /** Returns the error if asking again may help. */
  async #askForFailover(node: number, request: FailoverRequest): Promise<FailoverResult | QuorateError> {
    const content = failoverCodecs.request.encode(request);
    const answer = await this.#ask(node, STANDBY_TOPICS.failover, content, FAILOVER_MS_MAX).catch(unlessBug);
    if (answer instanceof QuorateError) return answer;
    const result = failoverCodecs.result.decode(answer);
    const recorded = result.isOpen ? await this.#untilRecorded(result.timeline) : result.timeline;
    if (recorded === result.timeline) return result;
    const why = `timeline ${recorded} has replaced timeline ${result.timeline}. See: quorate site status`;
    return new QuorateError("DEADLINE", why, { outcome: "unknown" });
  }

  /** Returns the timeline that the catalog names, which may be a later one. */
  async #untilRecorded(timeline: number): Promise<number> {
    const endMs = this.#clock.nowMs() + (this.#limit.timeoutMs || Infinity);
    const catalog = this.#quorate.machine(catalogMachine);
    let why = "the catalog does not name it";
    for (; this.#clock.nowMs() < endMs; await pause(this.#clock, POLL_MS)) {
      const state = await catalog.read("without-groups", this.#limit).catch((error: unknown) => {
        if (unlessBug(error).code === "CLOSED") throw error;
        why = unlessBug(error).message;
      });
      const recorded = state?.timeline?.number ?? 0;
      if (recorded >= timeline) return recorded;
    }
    throw new QuorateError("DEADLINE", `timeline ${timeline} is open, but ${why}. See: quorate site status`, {
      outcome: "unknown",
    });
  }

  #readOldCatalog(): Promise<CatalogState> {
    return this.#quorate.machine(catalogMachine).read(null, { ...this.#limit, level: "stale" });
  }

  #ask(node: number, topic: string, content: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return createAskNode(this.#quorate.client, timeoutMs)(node, topic, content);
  }

  async #call(command: StandbyCommand): Promise<StandbySettings | null> {
    const result = await this.#quorate.machine(catalogMachine).call(command, this.#limit);
    if (result.kind !== "standby") throw new TypeError(`the catalog answered "${command.kind}" with "${result.kind}"`);
    if (result.refusal !== "") throw refusal(`the standby was not changed: ${result.refusal}`);
    return result.settings;
  }
}
