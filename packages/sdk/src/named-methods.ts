import { argument } from "@quorate/base";
import { type CallOptions, namesOf, type ReadOptions } from "@quorate/machine";
import {
  CALL_MARKS,
  findMisplacedOptions,
  READ_MARKS,
  refuseMisplacedOptions,
  takesOnlyState,
  WAIT_MARKS,
} from "./misplaced-options.ts";
import { WATCH_QUERY, type WatchesQueries } from "./watch-query.ts";

interface Handle extends WatchesQueries {
  call(command: unknown, options?: CallOptions): Promise<unknown>;
  read(query: unknown, options?: ReadOptions): Promise<unknown>;
}

/** What the client reads of a reducer. */
interface ReducerParts {
  readonly commands?: Readonly<Record<string, (...values: never[]) => unknown>>;
  readonly queries?: Readonly<Record<string, (...values: never[]) => unknown>>;
  readonly input?: Readonly<Record<string, unknown>>;
  readonly query?: (...values: never[]) => unknown;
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
  const { reducer } = definition as { readonly reducer?: ReducerParts };
  const takesNoArgument = (name: string, send: "call" | "read"): boolean =>
    takesOnlyState((send === "call" ? reducer!.commands : reducer!.queries)![name]) &&
    reducer!.input?.[name] === undefined;
  const createMethod = (name: string, send: "call" | "read"): object =>
    function (value?: unknown, options?: CallOptions): Promise<unknown> {
      if (arguments.length > PARAMETERS.length) return refuseSurplus(name, arguments);
      if (typeof value === "object" && options === undefined) {
        const marks = send === "call" ? CALL_MARKS : READ_MARKS;
        const error = findMisplacedOptions(`${name}(`, value, options, marks, takesNoArgument(name, send));
        if (error !== null) return Promise.reject(error);
      }
      return handle[send]([name, value], options);
    };
  for (const name of commands) methods[name] = createMethod(name, "call");
  for (const name of queries) {
    const watches: WatchesQueries = {
      [WATCH_QUERY](value, options) {
        refuseMisplacedOptions(`watchQuery(${name}, `, value, options, WAIT_MARKS, takesNoArgument(name, "read"));
        return handle[WATCH_QUERY]!([name, value], options);
      },
    };
    methods[name] = Object.assign(createMethod(name, "read"), watches);
  }
  return client;
}

/** Whether `definition` is a reducer that ignores the query of `read`. */
export function takesNoQuery(definition: object): boolean {
  const { reducer } = definition as { readonly reducer?: ReducerParts };
  return reducer !== undefined && takesOnlyState(reducer.query);
}

async function refuseSurplus(name: string, values: IArguments): Promise<void> {
  argument.refuseSurplus(name, PARAMETERS, values);
}
