import { LOCATE_TOPIC, locateCodecs } from "@quorate/client";
import type { Clock } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import type { KeyedGroups } from "../groups/keyed-groups.ts";
import type { AnswerTopic } from "../node-requests.ts";
import { Locator } from "./locator.ts";
import { OwnClient } from "./own-client.ts";

/** What {@link NodeRanges} needs from its node. */
export interface NodeRangesContext {
  readonly clock: Clock;
  readonly groups: KeyedGroups;
  /** Returns a new client that is connected to this node without a network. */
  readonly connect: () => Quorate;
}

/** The work of one node on ranges. */
export class NodeRanges {
  readonly #client: OwnClient;
  readonly #locator: Locator;

  constructor({ clock, groups, connect }: NodeRangesContext) {
    this.#client = new OwnClient(clock, connect);
    this.#locator = new Locator(clock, groups, this.#client);
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [LOCATE_TOPIC]: async (content) =>
      locateCodecs.answer.encode(await this.#locator.locate(locateCodecs.request.decode(content))),
  };
}
