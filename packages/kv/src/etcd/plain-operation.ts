import type { Compare, TransactionOperation } from "../machine/command.ts";
import type { EtcdOperation } from "./messages.ts";

/** Returns an operation that touches the same keys and writes the same values. It serves for estimates, and is never applied. */
export function toPlainOperation(operation: EtcdOperation): TransactionOperation {
  switch (operation.kind) {
    case "put":
      return { kind: "put", key: operation.key, value: operation.value, flags: 0, ttlMs: 0 };
    case "delete":
      return { kind: "delete", range: operation.range, limit: 0, flags: 0 };
    case "range":
      return { kind: "range", range: operation.range, after: "", limit: 0, flags: 0 };
    case "transaction":
      return {
        kind: "transaction",
        when: operation.when.map(({ range, operator }): Compare => ({ kind: "version", range, operator, operand: 0 })),
        operations: operation.operations.map(toPlainOperation),
        otherwise: operation.otherwise.map(toPlainOperation),
      };
  }
}
