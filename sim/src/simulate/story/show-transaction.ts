/** Formats the conditions and operations of `kv.transaction()` as the calls of `compare` and `operation` that make them. */
import {
  type Compare,
  FLAG_COUNT_ONLY,
  FLAG_DESCENDING,
  FLAG_EPHEMERAL,
  FLAG_KEEP_LIFETIME,
  FLAG_KEYS_ONLY,
  FLAG_PREVIOUS,
  type KeyRange,
  type TransactionOperation,
} from "@quorate/kv";

type Show = (value: unknown) => string;
type Call = readonly [name: string, ...values: unknown[]];

const FLAGS = {
  previous: FLAG_PREVIOUS,
  ephemeral: FLAG_EPHEMERAL,
  keepLifetime: FLAG_KEEP_LIFETIME,
  descending: FLAG_DESCENDING,
  keysOnly: FLAG_KEYS_ONLY,
  countOnly: FLAG_COUNT_ONLY,
};

/** Formats an argument of `when`, `do` or `otherwise`, which the builder has not checked yet. */
export function showTransactionPart(part: unknown, show: Show): string {
  const { compare, command } = (part ?? {}) as { compare?: Compare; command?: TransactionOperation };
  if (compare?.kind !== undefined) return showCall("compare", callOfCondition(compare), show);
  if (command?.kind === undefined) return show(part);
  if (command.kind !== "transaction") return showCall("operation", callOfOperation(command), show);
  const branches = command.otherwise.length === 0 ? [command.operations] : [command.operations, command.otherwise];
  const lists = [
    command.when.map((each) => showTransactionPart({ compare: each }, show)),
    ...branches.map((branch) => branch.map((each) => showTransactionPart({ command: each }, show))),
  ];
  return `operation.transaction(${lists.map((list) => `[${list.join(", ")}]`).join(", ")})`;
}

function showCall(owner: string, [name, ...values]: Call, show: Show): string {
  return `${owner}.${name}(${values.map((value) => show(value)).join(", ")})`;
}

function callOfCondition(condition: Compare): Call {
  if (condition.kind === "lockHeld") return ["lockHeld", condition.lock, condition.token];
  if (condition.kind === "sessionLives") return ["sessionLives", condition.session];
  const { kind, range, operator, operand } = condition;
  if (range.kind !== "key") return [kind, rangeOf(range), operator, operand];
  if (kind === "version" && operand === 0 && operator === "=") return ["absent", range.from];
  if (kind === "version" && operand === 0 && operator === ">") return ["present", range.from];
  return [kind, range.from, operator, operand];
}

function callOfOperation(command: Exclude<TransactionOperation, { kind: "transaction" }>): Call {
  switch (command.kind) {
    case "put":
      if (command.value === null) return ["touch", command.key, ...optionsOf(command)];
      return ["put", command.key, command.value, ...optionsOf(command)];
    case "delete":
      if (command.range.kind === "key") return ["delete", command.range.from, ...optionsOf(command)];
      return ["deleteRange", rangeOf(command.range), ...optionsOf(command)];
    case "range":
      if (command.range.kind === "key" && command.limit === 1 && command.flags === 0)
        return ["get", command.range.from];
      return ["range", rangeOf(command.range), ...optionsOf(command)];
    case "compareAndSet": {
      const { kind, ...state } = command.expected;
      const expected = "value" in state ? state.value : state;
      return ["compareAndSet", command.key, kind === "absent" ? null : expected, command.value, ...optionsOf(command)];
    }
    case "increment":
      return command.by === 1 ? ["increment", command.key] : ["increment", command.key, command.by];
    case "append":
      return ["append", command.key, command.tail];
  }
}

function rangeOf({ kind, from, end }: KeyRange): object {
  if (kind !== "span") return { [kind]: from };
  return end === "" ? { from } : { from, end };
}

/** Returns the last argument, or none if all options have their defaults. */
function optionsOf(command: { flags: number; ttlMs?: number; limit?: number; after?: string }): object[] {
  const { flags, ttlMs, limit, after } = command;
  const switches = Object.entries(FLAGS).map(([name, flag]) => [name, (flags & flag) !== 0] as const);
  const given = [...Object.entries({ ttlMs, limit, after }), ...switches].filter(([, value]) => Boolean(value));
  return given.length === 0 ? [] : [Object.fromEntries<unknown>(given)];
}
