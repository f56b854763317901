import {
  argument,
  type AsyncClosable,
  forwardAbort,
  hasCode,
  onAbort,
  QuorateError,
  waitBriefly,
  warn,
} from "@quorate/base";
import { compare, type FollowedMap, operation } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { findParts } from "../connection-parts.ts";
import { pauseAfter, recipeWaitsOut } from "./holding.ts";
import { NAME_RULE, QUORATE_RULE } from "./name-rule.ts";
import { addressesIn, announcementKey, announcementValue, followService } from "./service-keys.ts";
import { toolsOf } from "./tools.ts";

/**
 * An address that this process has announced. `await using` withdraws it at the end of the block.
 */
export interface Announcement extends AsyncClosable {
  /**
   * Aborts when this process stops announcing the address: after `close()`, or after an error that
   * a retry cannot fix. The reason is a QuorateError.
   */
  readonly ended: AbortSignal;
  /** Withdraws the address. If the cluster does not answer within two seconds, that continues in the background. */
  close(): Promise<void>;
}

/** The addresses of a service at present, kept up to date. */
export interface DiscoveredService extends AsyncClosable {
  /** All addresses, sorted. */
  readonly addresses: readonly string[];
  /** Returns a random address; undefined if there is none. */
  pick(): string | undefined;
  /** Aborts when the list is no longer kept up to date. The reason is a QuorateError. */
  readonly ended: AbortSignal;
  /** Stops following the service. The list keeps its last state. */
  close(): Promise<void>;
}

/**
 * Announces that this process offers a service at an address, until the announcement is closed or
 * the process disappears. Call this function as soon as the service accepts requests.
 *
 * If the process pauses for longer than its session lives (10 s by default), the address
 * disappears. It is announced again when the process continues.
 *
 * @example
 * ```ts
 * import { announce, connect } from "quorate";
 *
 * await announce(connect(), "web", "10.0.0.7:8080");
 * ```
 */
export async function announce(quorate: Quorate, service: string, address: string): Promise<Announcement> {
  const rules = { quorate: QUORATE_RULE, service: NAME_RULE, address: argument.text(1, 512) };
  argument.checkArguments("announce", rules, arguments);
  const announcement = new KeptAnnouncement(quorate, announcementKey(service, address));
  await announcement.start();
  return announcement;
}

class KeptAnnouncement implements Announcement {
  readonly #quorate: Quorate;
  readonly #key: string;
  readonly #closing = new AbortController();
  readonly #end = new AbortController();
  #running: Promise<void> = Promise.resolve();

  constructor(quorate: Quorate, key: string) {
    this.#quorate = quorate;
    this.#key = key;
  }

  get ended(): AbortSignal {
    return this.#end.signal;
  }

  async start(): Promise<void> {
    const sessionEnded = await this.#put({});
    this.#running = this.#keep(sessionEnded).then(
      () => this.#end.abort(closedError(this.#key)),
      (error: unknown) => this.#end.abort(error),
    );
  }

  async close(): Promise<void> {
    argument.checkArguments("announcement.close", {}, arguments);
    this.#closing.abort();
    await this.#running;
    await waitBriefly(toolsOf(this.#quorate).clock, this.#closing.signal, this.#withdraw(), () => undefined);
  }

  async #withdraw(): Promise<void> {
    // Delete the key only if it belongs to this session. Another process may have announced the
    // same address in the meantime, and the key then belongs to that process.
    const { kv, client } = this.#quorate;
    const { id } = await client.session({ timeoutMs: 0 });
    await kv
      .transaction()
      .when(compare.session(this.#key, "=", id))
      .do(operation.delete(this.#key))
      .commit({ timeoutMs: 0 });
  }

  /** An error of the cluster must not replace the result of the `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.close();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The key ends with its session.
      if (!hasCode(error, "CLOSED", "SESSION_ENDED")) warn(error);
    }
  }

  /**
   * Puts the key, which the cluster deletes when the session ends. Returns a signal that aborts at
   * the end of the session.
   */
  async #put(options: CallOptions): Promise<AbortSignal> {
    // A client learns its cluster when it connects. A connection that a user has made by hand never does.
    if (findParts(this.#quorate) !== undefined && announcementValue(this.#quorate) === "")
      await this.#quorate.client.session(options);
    for (;;) {
      const value = announcementValue(this.#quorate);
      const { sessionEnded } = await this.#quorate.kv.put(this.#key, value, { ...options, ephemeral: true });
      // The client may have changed clusters while the put was waiting.
      if (value === announcementValue(this.#quorate)) return sessionEnded!;
    }
  }

  /** Puts the key again whenever it is lost, until the announcement is closed. */
  async #keep(sessionEnded: AbortSignal): Promise<void> {
    const { signal } = this.#closing;
    let current = sessionEnded;
    for (;;) {
      await this.#untilLost(current);
      if (signal.aborted) return;
      try {
        current = await this.#put({ timeoutMs: 0, signal });
      } catch (error) {
        await pauseAfter(error, signal, toolsOf(this.#quorate));
      }
    }
  }

  /** A predecessor at the same address may take the key over when it wakes from a pause, and then withdraw it. */
  async #untilLost(sessionEnded: AbortSignal): Promise<void> {
    const lost = new AbortController();
    const { signal } = lost;
    const stopForwarding = forwardAbort([sessionEnded, this.#closing.signal], lost);
    const check = (map: FollowedMap): void => {
      if (!map.has(this.#key)) lost.abort();
    };
    while (!signal.aborted) {
      try {
        check(await this.#quorate.kv.follow(this.#key, { signal, onChange: (_, map) => check(map) }));
        break;
      } catch (error) {
        // A client that may not watch its key still announces it again after each session.
        if (!recipeWaitsOut(error)) break;
        await pauseAfter(error, signal, toolsOf(this.#quorate));
      }
    }
    await new Promise<void>((resolve) => void onAbort(signal, resolve));
    stopForwarding();
  }
}

function closedError(key: string): QuorateError {
  return new QuorateError("CLOSED", `${key} is no longer announced: it was closed.`, { outcome: "not-applied" });
}

/**
 * Returns the addresses that processes have announced for a service, and keeps them up to date.
 *
 * When a process dies, its address disappears after about ten seconds. While the cluster cannot be
 * reached, the list keeps its last state. So if one address does not answer, try another one.
 *
 * @param options - `onChange` is called with the addresses after each change.
 * @example
 * ```ts
 * import { connect, discover } from "quorate";
 *
 * const web = await discover(connect(), "web");
 * await fetch(`http://${web.pick()}/`);
 * ```
 */
export async function discover(
  quorate: Quorate,
  service: string,
  options: { readonly onChange?: (addresses: readonly string[]) => void } = {},
): Promise<DiscoveredService> {
  const rules = {
    quorate: QUORATE_RULE,
    service: NAME_RULE,
    options: argument.options({ onChange: argument.callback }),
  };
  argument.checkArguments("discover", rules, arguments);
  // Programs call `pick` for each request, so the list is kept until an announcement or the client's cluster changes.
  let cached: { readonly clusterMark: string; readonly addresses: readonly string[] } | null = null;
  const followed = await followService(quorate, service, (addresses) => {
    cached = { clusterMark: announcementValue(quorate), addresses };
    options.onChange?.([...addresses]);
  });
  const currentAddresses = (): readonly string[] => {
    const clusterMark = announcementValue(quorate);
    if (cached?.clusterMark !== clusterMark)
      cached = { clusterMark, addresses: addressesIn(quorate, followed, service) };
    return cached.addresses;
  };
  return {
    get addresses() {
      // A copy, because a program in JavaScript may sort or shorten it.
      return [...currentAddresses()];
    },
    pick() {
      argument.checkArguments("discover.pick", {}, arguments);
      const addresses = currentAddresses();
      return addresses[Math.floor(toolsOf(quorate).random() * addresses.length)];
    },
    ended: followed.ended,
    async close() {
      argument.checkArguments("discover.close", {}, arguments);
      await followed.close();
    },
    [Symbol.asyncDispose]: () => followed.close(),
  };
}
