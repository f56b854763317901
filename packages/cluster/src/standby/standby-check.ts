import { checkInt, checkOneOf, type Clock, type Codec, QuorateError, tupleCodec } from "@quorate/base";
import type { Replica } from "@quorate/log";
import { probeRead } from "@quorate/net";
import type { AskNode } from "@quorate/placement";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { waitForStandby } from "./wait-for-standby.ts";

const TOPIC = "standby-has";
/** With the wait of standby rule 12, a move still meets its first deadline. */
const WAIT_MS_MAX = 1_000;

type Answer = "stored" | "lagging" | "no-standby";

const groupCodec: Codec<number> = tupleCodec(checkInt(0, Number.MAX_SAFE_INTEGER));
const answerCodec: Codec<Answer> = tupleCodec(checkOneOf("stored", "lagging", "no-standby"));

export interface StandbyCheckContext {
  readonly clock: Clock;
  readonly ask: AskNode;
  readonly findLeader: (group: number) => number | undefined;
  readonly findReplica: (group: number) => Replica | undefined;
}

/** Asks the leaders of groups whether the standby has caught up. Unlike `waitForStandby`, it never gives in. */
export class StandbyCheck {
  readonly #context: StandbyCheckContext;

  constructor(context: StandbyCheckContext) {
    this.#context = context;
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [TOPIC]: async (content) => answerCodec.encode(await this.#answer(decodeContent(groupCodec, content))),
  };

  /**
   * Whether a failover would keep all that these groups had applied before the call. Also true if none has
   * standby replicas, so that nothing waits for a standby that was removed, or has taken over.
   */
  async isStored(groups: readonly number[]): Promise<boolean> {
    const answers = new Set(await Promise.all([...new Set(groups)].map((group) => this.#askLeader(group))));
    return answers.size === 1 && !answers.has("lagging");
  }

  async #askLeader(group: number): Promise<Answer> {
    const { ask, findLeader } = this.#context;
    const leader = findLeader(group);
    if (leader === undefined) return "lagging";
    try {
      return answerCodec.decode(await ask(leader, TOPIC, groupCodec.encode(group)));
    } catch (error) {
      if (error instanceof QuorateError) return "lagging";
      throw error;
    }
  }

  #answer(group: number): Promise<Answer> {
    const { clock, findReplica } = this.#context;
    const replica = findReplica(group);
    return new Promise((resolve) => {
      if (replica === undefined) return resolve("lagging");
      // A deposed leader would lack the latest entries.
      probeRead(replica, (error) => {
        const { openBallot, standby } = replica.state();
        if (error !== null || openBallot === 0) return resolve("lagging");
        if (!standby) return resolve("no-standby");
        waitForStandby(clock, replica, (isStored) => resolve(isStored ? "stored" : "lagging"), WAIT_MS_MAX);
      });
    });
  }
}
