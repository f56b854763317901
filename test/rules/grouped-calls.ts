import type { Removal } from "./removal.ts";

const REQUESTS = "packages/client/src/requests/requests.ts";
const GROUP_TEST = "test/client/call-group.test.ts";

/** Removals of the conditions under which calls are grouped. Rule 23 must hold for each call of a group. */
export const GROUPED_CALLS: readonly Removal[] = [
  {
    without: "a group of calls stays open after its turn",
    file: REQUESTS,
    anchor: "      this.#awaitsEndOfTurn = false;\n      this.#openGroup = null;\n",
    replacement: "      this.#awaitsEndOfTurn = false;\n",
    test: GROUP_TEST,
  },
  {
    without: "a group of calls stays open after an answer",
    file: REQUESTS,
    anchor: '    if (from === "sent") this.#openGroup = null;\n',
    replacement: "",
    test: GROUP_TEST,
  },
  {
    without: "a call joins a group although the window of its session is full",
    file: REQUESTS,
    anchor: "!this.#hasCapacity(session) || link.isFull",
    replacement: "link.isFull",
    test: GROUP_TEST,
  },
  {
    without: "calls of different sessions share an item",
    file: "packages/net/src/codec/grouped-calls.ts",
    anchor: "    frame.session === first.session &&\n",
    replacement: "",
    test: "test/net/codec/grouped-calls.test.ts",
  },
].map(({ without, test, ...patch }) => ({ rule: 23, without, patches: [patch], test }));
