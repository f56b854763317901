/** Finds the small changes that can be made to a source file, and plants them behind switches. */
import { parseSync, Visitor } from "oxc-parser";

interface Span {
  readonly start: number;
  readonly end: number;
}

/** Passes the value of an expression to a method of `Switches`, which notes whether the change would have mattered. */
interface Probe extends Span {
  readonly method: "always" | "ifTrue" | "ifFalse" | "left" | "ifEqualToLeft";
}

/** Replaces an expression. */
export interface Change extends Span {
  readonly file: string;
  readonly line: number;
  readonly kind: "comparison" | "off by one" | "condition" | "dropped update" | "dropped check";
  readonly replacement: string;
  readonly probes: readonly Probe[];
}

const COMPARISONS = { "<": "<=", "<=": "<", ">": ">=", ">=": ">", "===": "!==", "!==": "===" };
const UPDATING_METHODS = /^#?(?:delete|clear|reset|cancel|stop|close|release|remove|wake)/u;
const EXITS = ["ReturnStatement", "ContinueStatement", "BreakStatement", "ThrowStatement"];

const probe = (method: Probe["method"], { start, end }: Span): Probe => ({ method, start, end });

export function changesOf(file: string, source: string): Change[] {
  const changes: Change[] = [];
  const add = (kind: Change["kind"], node: Span, replacement: string, probes = [probe("always", node)]): void => {
    const { start, end } = node;
    changes.push({ file, line: source.slice(0, start).split("\n").length, kind, start, end, replacement, probes });
  };
  const textOf = ({ start, end }): string => source.slice(start, end);
  /** An assertion or the text of an error does not decide what correct code does. */
  const ignored: Span[] = [];
  new Visitor({
    CallExpression: (node) => void (textOf(node.callee) === "must" && ignored.push(node)),
    TemplateLiteral: (node) => void ignored.push(node),
    BinaryExpression: (node) => {
      const { left, operator, right } = node;
      const probes = operator.includes("==") ? undefined : [probe("left", left), probe("ifEqualToLeft", right)];
      if (operator in COMPARISONS)
        add("comparison", node, `${textOf(left)} ${COMPARISONS[operator]} ${textOf(right)}`, probes);
      else if (["+", "-"].includes(operator) && textOf(right) === "1") add("off by one", node, textOf(left));
    },
    LogicalExpression: (node) => {
      const { left, operator, right } = node;
      if (operator === "??") return;
      const decides = operator === "&&" ? "ifFalse" : "ifTrue";
      add("condition", node, textOf(left), [probe(decides, right)]);
      add("condition", node, textOf(right), [probe(decides, left)]);
    },
    ExpressionStatement: ({ expression }) => {
      const call = expression.type === "ChainExpression" ? expression.expression : expression;
      const isUpdate =
        (expression.type === "AssignmentExpression" && expression.left.type === "MemberExpression") ||
        (call.type === "CallExpression" && UPDATING_METHODS.test(textOf(call.callee).split(".").at(-1)!));
      if (isUpdate) add("dropped update", expression, "undefined");
    },
    MethodDefinition: ({ kind, value }) => {
      // A field that is never set makes every test fail at once.
      if (kind === "constructor")
        ignored.push(...(value.body?.body ?? []).filter(({ type }) => type === "ExpressionStatement"));
    },
    IfStatement: ({ test, consequent, alternate }) => {
      if (alternate === null && EXITS.includes(consequent.type))
        add("dropped check", test, "false", [probe("ifTrue", test)]);
    },
  }).visit(parseSync(file, source).program);
  return changes.filter((change) => !ignored.some(({ start, end }) => change.start >= start && change.end <= end));
}

/** Returns the source with all these changes, by number. `globalThis.switches` decides which one is on. */
export function withChanges(source: string, changes: ReadonlyMap<number, Change>): string {
  const wrappers = [...changes]
    .flatMap(([number, { start, end, replacement, probes }]) => [
      { start, end, opening: `(globalThis.switches.on === ${number} ? (${replacement}) : ` },
      ...probes.map((each) => ({ ...each, opening: `globalThis.switches.${each.method}(${number}, ` })),
    ])
    .sort((one, other) => other.end - one.end);
  const insertions = [
    ...wrappers.map(({ end }) => ({ at: end, text: ")" })),
    ...wrappers.map(({ start, opening }) => ({ at: start, text: opening })),
  ].sort((one, other) => one.at - other.at);
  const pieces = insertions.map(({ at, text }, index) => source.slice(insertions[index - 1]?.at ?? 0, at) + text);
  return pieces.join("") + source.slice(insertions.at(-1)?.at ?? 0);
}
