/**
 * Tells whether an exception would stop the caller exactly before its next `await`, unseen by its handlers.
 * It reads the code of the stack's frames from V8, because a test runner may have compiled their files.
 */
import { type AnyNode, parse } from "acorn";
import type { PlatformFunction } from "../../world/traps.ts";
import { realProcess } from "./real-process.ts";

const FRAMES_MAX = 32;

/** By the hash of the script. Null if its code is unknown. */
const programs = new Map<string, AnyNode | null>();

/** @param callee - the function that the user's code has called. */
export function isAboutToAwait(callee: PlatformFunction): boolean {
  if (!realProcess.features.inspector || "bun" in realProcess.versions || "deno" in realProcess.versions) return false;
  const [own, ...frames] = [captureFrames(captureFrames)[0]!, ...captureFrames(callee)];
  let awaits = false;
  for (const frame of frames) {
    // The rest of the stack is the simulator's.
    if (frame.getScriptHash() === own.getScriptHash()) break;
    // The promise would reject, where it must stay pending.
    if (frame.isConstructor() && frame.getFunctionName() === "Promise") return false;
    if (frame.getLineNumber() === null || frame.getFileName()?.startsWith("node:")) continue;
    const program = programOf(frame.getScriptHash());
    if (program === null) return false;
    const nodes = findEnclosing(program, frame.getPosition());
    if (nodes.some(handlesErrors)) return false;
    if (awaits) continue;
    const next = nodes.map((node, index) => findFollowing(node, nodes[index + 1])).find((each) => each !== undefined);
    if (next !== undefined && !beginsWithAwait(next)) return false;
    awaits = next !== undefined;
  }
  return awaits;
}

function captureFrames(callee: PlatformFunction): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder = { stack: [] };
  Object.assign(Error, { prepareStackTrace: (_error: Error, frames: unknown) => frames, stackTraceLimit: FRAMES_MAX });
  try {
    Error.captureStackTrace(holder, callee);
    return holder.stack;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

function programOf(hash: string): AnyNode | null {
  return programs.getOrInsertComputed(hash, readProgram);
}

/** A session of this thread answers synchronously. */
function readProgram(hash: string): AnyNode | null {
  const session = new (realProcess.getBuiltinModule("node:inspector").Session)();
  let script: { readonly scriptId: string; readonly isModule?: boolean | undefined } | undefined;
  let text: string | undefined;
  session.on("Debugger.scriptParsed", ({ params }) => {
    if (params.hash === hash) script = params;
  });
  session.connect();
  session.post("Debugger.enable");
  if (script !== undefined)
    session.post("Debugger.getScriptSource", { scriptId: script.scriptId }, (error, result) => {
      if (error === null) text = result.scriptSource;
    });
  session.disconnect();
  if (text === undefined) return null;
  try {
    return parse(text, { ecmaVersion: "latest", sourceType: script!.isModule ? "module" : "commonjs" });
  } catch (error) {
    // V8 may know newer syntax than the parser.
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

/** Returns the nodes around `position` within its function, the innermost first. */
function findEnclosing(program: AnyNode, position: number): AnyNode[] {
  let nodes: AnyNode[] = [];
  for (let node: AnyNode | undefined = program; node !== undefined;) {
    nodes = node.type.includes("Function") ? [] : [node, ...nodes];
    const children = Object.values(node).flat() as (AnyNode | undefined)[];
    node = children.find((child) => child?.type !== undefined && child.start <= position && position < child.end);
  }
  return nodes;
}

function handlesErrors(node: AnyNode): boolean {
  if (node.type === "AwaitExpression") return handlesErrors(node.argument);
  if (node.type === "CallExpression") return handlesErrors(node.callee);
  if (node.type !== "MemberExpression") return node.type === "TryStatement";
  return node.property.type === "Identifier" && ["then", "catch", "finally", "allSettled"].includes(node.property.name);
}

function findFollowing(node: AnyNode, parent: AnyNode | undefined): AnyNode | undefined {
  let siblings: readonly AnyNode[] = [];
  if (parent?.type === "BlockStatement") siblings = parent.body;
  else if (parent?.type === "SwitchCase") siblings = parent.consequent;
  else if (parent?.type === "SequenceExpression") siblings = parent.expressions;
  return siblings[siblings.indexOf(node) + 1];
}

function beginsWithAwait(node: AnyNode | null | undefined): boolean {
  if (node?.type === "ExpressionStatement") return beginsWithAwait(node.expression);
  if (node?.type === "VariableDeclaration") return beginsWithAwait(node.declarations[0]!.init);
  if (node?.type === "AssignmentExpression") return beginsWithAwait(node.right);
  if (node?.type === "ReturnStatement") return beginsWithAwait(node.argument);
  if (node?.type === "IfStatement") return beginsWithAwait(node.test);
  return node?.type === "AwaitExpression";
}
