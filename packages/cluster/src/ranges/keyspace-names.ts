import { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { keyspaceCodecs, type NamesPage, type NamesRequest, parseRoutingKey } from "@quorate/kv";
import { KEYSPACE_MACHINE, positionBound, POSITIONS, positionsOfSpan, ROUTING_END } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";

/** Answers the node request `NAMES_TOPIC`. A page ends between positions, so its end reveals no name. */
export async function readNames({ client }: Pick<Quorate, "client">, request: NamesRequest): Promise<NamesPage> {
  const { keyspace, position, readable, timeoutMs } = request;
  if (readable.length === 0) return { names: [], next: POSITIONS };
  const router = routerOf(client);
  const remaining = router.limitTime({ timeoutMs });
  const prefixes: string[] = [];
  // Below the first position is the meta table, which the main group may own.
  let from = position === 0 ? "0000/" : positionBound(position);
  while (from < positionBound(position + 1)) {
    const query = keyspaceCodecs.query.encode({ kind: "tenants", from });
    const reply = await router
      .ask(KEYSPACE_MACHINE, from, remaining(), (caller, _, limit) => caller.read(KEYSPACE_MACHINE, query, limit))
      .catch(rethrowForClient);
    const answer = keyspaceCodecs.answer.decode(reply.bytes);
    if (answer.kind !== "tenants") throw new TypeError(`A keyspace sent an answer of kind ${answer.kind} for tenants.`);
    prefixes.push(...answer.prefixes);
    from = answer.next;
  }
  const next = from >= ROUTING_END ? POSITIONS : positionsOfSpan({ from: `${from}\0`, end: ROUTING_END }).from - 1;
  const names = new Set<string>();
  for (const prefix of prefixes.filter((each) => each < positionBound(next))) {
    const { name, tenant } = parseRoutingKey(prefix)!;
    const own = `${name}/${tenant}/`;
    if (keyspace !== "" && (name !== keyspace || tenant === "")) continue;
    if (readable.some((each) => each.startsWith(own) || own.startsWith(each)))
      names.add(keyspace === "" ? name : tenant);
  }
  return { names: [...names], next };
}

/** The client must not take the `CLOSED` of the node's own client for its own. */
function rethrowForClient(error: unknown): never {
  if (!(error instanceof QuorateError) || error.code !== "CLOSED") throw error;
  throw new QuorateError("NO_REPLICA", "the node stops", { outcome: "not-applied" });
}
