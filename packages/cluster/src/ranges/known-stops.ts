import { type CatalogState, rangesOf } from "@quorate/catalog";
import type { GroupStop } from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { OwnClient } from "../runtime/own-client.ts";
import { surveyStops } from "../stops/stop-calls.ts";

const LIMIT = { timeoutMs: 2_000 };

/**
 * Learns which machines are stopped, so that the controller plans no moves of their keys until they resume. A read wakes
 * an idle group, so it asks all groups only after a move has left keys behind, and otherwise those that had a stop.
 */
export class KnownStops {
  readonly #client: OwnClient;
  #stops: readonly GroupStop[] = [];
  /** The ended moves that the last call has seen. */
  #checked: ReadonlySet<number> = new Set();

  constructor(client: OwnClient) {
    this.#client = client;
  }

  async read(catalog: CatalogState): Promise<readonly string[]> {
    const { ended } = rangesOf(catalog);
    const groups = ended.some(({ id, problem }) => problem !== "" && !this.#checked.has(id))
      ? catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index)
      : [...new Set(this.#stops.map(({ group }) => group))];
    this.#checked = new Set(ended.map(({ id }) => id));
    if (groups.length === 0) return [];
    const { stops, failures } = await this.#client.use((quorate) => surveyStops(quorate, groups, LIMIT));
    this.#stops = [...stops, ...this.#stops.filter(({ group }) => failures.has(group))];
    return this.#stops.map(({ machine }) => machine);
  }
}
