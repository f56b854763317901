import { argument } from "@quorate/base";
import { type CallOptions, namesOf, type ReadOptions } from "@quorate/machine";
import { WATCH_QUERY, type WatchesQueries } from "./watch-query.ts";

interface Handle extends WatchesQueries {
  call(command: unknown, options?: CallOptions): Promise<unknown>;
  read(query: unknown, options?: ReadOptions): Promise<unknown>;
}

const PARAMETERS: readonly string[] = ["argument", "options"];

/** Gives `handle` a method for each named command and query of a reducer. `watchQuery` takes the method of a query. */
export function addNamedMethods<Client extends WatchesQueries>(
  client: Client,
  definition: { readonly name: string },
): Client {
  const handle = client as unknown as Handle;
  const { commands, queries } = namesOf(definition);
  const methods = client as unknown as Record<string, unknown>;
  const createMethod = (name: string, send: "call" | "read"): object =>
    function (value?: unknown, options?: CallOptions): Promise<unknown> {
      if (arguments.length > PARAMETERS.length) return refuseSurplus(name, arguments);
      return handle[send]([name, value], options);
    };
  for (const name of commands) methods[name] = createMethod(name, "call");
  for (const name of queries) {
    const watches: WatchesQueries = { [WATCH_QUERY]: (value, options) => handle[WATCH_QUERY]!([name, value], options) };
    methods[name] = Object.assign(createMethod(name, "read"), watches);
  }
  return client;
}

async function refuseSurplus(name: string, values: IArguments): Promise<void> {
  argument.refuseSurplus(name, PARAMETERS, values);
}
