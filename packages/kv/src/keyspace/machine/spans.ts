import type { Access } from "@quorate/machine";
import { type Span, spanOfKey } from "@quorate/ranges";
import type { KeyRange } from "../../machine/command.ts";
import { listConditionKeys, spanOfAppend } from "../logs/log-commands.ts";
import { spanOfRange } from "../routing.ts";
import type { KeyspaceShape } from "./messages.ts";

export function spansOfCommand(command: KeyspaceShape["command"]): readonly Access[] {
  switch (command.kind) {
    case "transaction":
      return [
        ...command.when.flatMap((condition) => ("range" in condition ? accessTo(condition.range, false) : [])),
        ...command.operations.flatMap(spansOfCommand),
        ...command.otherwise.flatMap(spansOfCommand),
      ];
    case "compact":
      return [];
    case "appendEntries":
      return [{ span: spanOfAppend(command), writes: true }];
    case "appendIf":
    case "appendLatched":
      return [
        { span: spanOfAppend(command), writes: true, isShared: true },
        ...listConditionKeys(command).map((key) => ({ span: spanOfKey(key), writes: true })),
      ];
    case "appendEffects": {
      const spans = listConditionKeys(command).map(spanOfKey);
      if (command.entries.length > 0) spans.unshift(spanOfAppend(command));
      return spans.map((span) => ({ span, writes: true }));
    }
    case "unwatched":
      return spansOfCommand(command.operation);
    case "delete":
    case "range":
      return accessTo(command.range, command.kind === "delete");
    default:
      return [{ span: spanOfKey(command.key), writes: true }];
  }
}

export function spansOfQuery(query: KeyspaceShape["query"]): readonly Span[] {
  if (query.kind === "page" || query.kind === "tenants" || query.kind === "select") return [];
  return query.kind === "get" ? [spanOfKey(query.key)] : spansOfCommand(query).map(({ span }) => span);
}

function accessTo(range: KeyRange, writes: boolean): readonly Access[] {
  const span = spanOfRange(range);
  return span.from < span.end ? [{ span, writes }] : [];
}
