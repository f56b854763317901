/** Finds the small changes that can be made to a source file. */
import { parseSync, Visitor } from "oxc-parser";

export interface Change {
  readonly file: string;
  readonly line: number;
  readonly kind: "comparison" | "off by one" | "condition" | "dropped update" | "dropped check";
  readonly start: number;
  readonly end: number;
  readonly replacement: string;
}

const COMPARISONS = { "<": "<=", "<=": "<", ">": ">=", ">=": ">", "===": "!==", "!==": "===" };
const UPDATING_METHODS = /^#?(?:delete|clear|reset|cancel|stop|close|release|remove|wake)/u;
const EXITS = ["ReturnStatement", "ContinueStatement", "BreakStatement", "ThrowStatement"];

export function changesOf(file: string, source: string): Change[] {
  const changes: Change[] = [];
  const add = (kind: Change["kind"], { start, end }, replacement: string): void =>
    void changes.push({ file, line: source.slice(0, start).split("\n").length, kind, start, end, replacement });
  const textOf = ({ start, end }): string => source.slice(start, end);
  /** An assertion or the text of an error does not decide what correct code does. */
  const ignored: { start: number; end: number }[] = [];
  new Visitor({
    CallExpression: (node) => void (textOf(node.callee) === "must" && ignored.push(node)),
    TemplateLiteral: (node) => void ignored.push(node),
    BinaryExpression: (node) => {
      const { left, operator, right } = node;
      if (operator in COMPARISONS) add("comparison", node, `${textOf(left)} ${COMPARISONS[operator]} ${textOf(right)}`);
      else if (["+", "-"].includes(operator) && textOf(right) === "1") add("off by one", node, textOf(left));
    },
    LogicalExpression: (node) => {
      if (node.operator === "??") return;
      for (const side of [node.left, node.right]) add("condition", node, textOf(side));
    },
    ExpressionStatement: (node) => {
      const { expression } = node;
      const call = expression.type === "ChainExpression" ? expression.expression : expression;
      const isUpdate =
        (expression.type === "AssignmentExpression" && expression.left.type === "MemberExpression") ||
        (call.type === "CallExpression" && UPDATING_METHODS.test(textOf(call.callee).split(".").at(-1)!));
      if (isUpdate) add("dropped update", node, "{}");
    },
    MethodDefinition: ({ kind, value }) => {
      // A field that is never set makes every test fail at once.
      if (kind === "constructor")
        ignored.push(...(value.body?.body ?? []).filter(({ type }) => type === "ExpressionStatement"));
    },
    IfStatement: ({ test, consequent, alternate }) => {
      if (alternate === null && EXITS.includes(consequent.type)) add("dropped check", test, "false");
    },
  }).visit(parseSync(file, source).program);
  return changes.filter((change) => !ignored.some(({ start, end }) => change.start >= start && change.end <= end));
}

export function applyChange(source: string, { start, end, replacement }: Change): string {
  return source.slice(0, start) + replacement + source.slice(end);
}
