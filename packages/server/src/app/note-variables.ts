/**
 * Makes a bundle tell its runtime which variables can outlive a call, so that `shared-data.ts` can watch them.
 *
 * These are the variables of the application's own files to which an inner function refers: at the top level, in a
 * closure, or as a private field. Each scope that has some begins with a note of them. The bundle is edited after
 * tree shaking, because a note would keep unused data in it.
 */
import { type AnyNode, type Class, type Function as FunctionNode, type Identifier, parse } from "acorn";
import type { Insertion, Origins } from "./source-places.ts";

const NOTES = "$quorate.notes";

/** A CommonJS file exports what these parameters of its wrapper hold. */
const WRAPPER_PARAMETERS = ["exports", "module"];

interface Binding {
  readonly id: Identifier;
  /** Its initializer, its function, or the body that has it as a parameter. */
  readonly value: AnyNode | null;
  isCaptured: boolean;
  isAssigned: boolean;
  isEdited: boolean;
}

interface Scope {
  readonly parent: Scope | null;
  /** The statement or expression that gets the note. */
  readonly body: AnyNode;
  readonly kind: "function" | "block";
  readonly bindings: Map<string, Binding>;
}

type Use = "read" | "assign" | "edit";

export function noteVariables(code: string, origins: Origins): readonly Insertion[] {
  const program = parse(code, { ecmaVersion: "latest", allowReturnOutsideFunction: true });
  const { scopes, classes, globals } = new Analysis(program);
  const notes = scopes.map((scope) => noteScope(scope, origins));
  // At one offset, an inner scope ends before an outer one, and both before the next begins.
  const insertions = [...notes.flatMap(([, end]) => end ?? []).reverse(), ...notes.flatMap(([start]) => start ?? [])];
  for (const each of classes) if (origins.isOwn(each.end - 1)) insertions.push(noteClass(each));
  if (globals.some((id) => id.name === "globalThis" && origins.isOwn(id.start)))
    insertions.push({ offset: 0, text: `${NOTES}.usesGlobalThis=true;` });
  return insertions.sort((one, other) => one.offset - other.offset);
}

function noteScope({ body, kind, bindings }: Scope, origins: Origins): readonly [start?: Insertion, end?: Insertion] {
  const entries: string[] = [];
  for (const { id, value, isCaptured, isAssigned, isEdited } of bindings.values()) {
    const name = origins.nameAt(id.start) ?? id.name;
    // A constructor holds data also if only its instances are captured.
    const isConstructor = isEdited && value?.type.includes("Function") === true;
    if (!isCaptured && !isConstructor && !WRAPPER_PARAMETERS.includes(name)) continue;
    // A generated variable, such as that of a default export, has a source only for its value.
    if (origins.isOwn((value ?? id).end - 1) && !isImport(name, value))
      entries.push(describeVariable(id.start, name, id.name, isAssigned, isEdited));
  }
  if (entries.length === 0) return [];
  const note = `${NOTES}?.variables.push(${entries.join()})`;
  if (body.type === "BlockStatement") return [{ offset: body.start + 1, text: `${note};` }];
  const [before, after] = kind === "function" ? [`(${note},`, ")"] : [`{${note};`, "}"];
  return [
    { offset: body.start, text: before },
    { offset: body.end, text: after },
  ];
}

/** esbuild writes `import_x = __toESM(require_x())` for the import of a CommonJS file, which may be a library. */
function isImport(name: string, value: AnyNode | null): boolean {
  return name.startsWith("import_") && value?.type === "CallExpression";
}

function noteClass({ body }: Class): Insertion {
  const noteFields = (areStatic: boolean): string => {
    const entries = body.body.flatMap((member) => {
      if (member.type !== "PropertyDefinition" || member.key.type !== "PrivateIdentifier") return [];
      const name = `#${member.key.name}`;
      return member.static === areStatic ? [describeVariable(member.start, name, `this.${name}`, true, false)] : [];
    });
    return entries.length === 0 ? "" : `${NOTES}?.variables.push(${entries.join()})`;
  };
  const [ofClass, ofInstance] = [noteFields(true), noteFields(false)];
  const field = ofInstance === "" ? "" : `#$noted=${ofInstance};`;
  return { offset: body.start + 1, text: `static{${NOTES}?.classes.push(this);${ofClass}}${field}` };
}

/** Returns the code of a `NotedVariable`. */
function describeVariable(site: number, name: string, target: string, isAssigned: boolean, isEdited: boolean): string {
  const write = isAssigned ? `$value=>${target}=$value` : "null";
  return `[${site},${JSON.stringify(name)},()=>${target},${write},${isEdited}]`;
}

/** Finds the scopes of a program, and how it uses the variables of each. */
class Analysis {
  readonly scopes: Scope[] = [];
  readonly classes: Class[] = [];
  /** The references that have no declaration. */
  readonly globals: Identifier[] = [];
  readonly #references: (readonly [id: Identifier, scope: Scope, use: Use])[] = [];

  constructor(program: AnyNode) {
    this.#visitParts(program, { parent: null, body: program, kind: "function", bindings: new Map() });
    for (const reference of this.#references) this.#resolve(...reference);
  }

  #resolve(id: Identifier, from: Scope, use: Use): void {
    let isInner = false;
    for (let scope: Scope | null = from; scope !== null; scope = scope.parent) {
      const binding = scope.bindings.get(id.name);
      if (binding === undefined) {
        isInner ||= scope.kind === "function";
        continue;
      }
      binding.isCaptured ||= isInner;
      binding.isAssigned ||= isInner && use === "assign";
      binding.isEdited ||= use === "edit";
      return;
    }
    this.globals.push(id);
  }

  #open(parent: Scope, body: AnyNode, kind: Scope["kind"]): Scope {
    const scope = { parent, body, kind, bindings: new Map() };
    this.scopes.push(scope);
    return scope;
  }

  #visit(node: AnyNode, scope: Scope): void {
    switch (node.type) {
      case "Identifier":
        this.#references.push([node, scope, "read"]);
        return;
      case "FunctionDeclaration":
        declare(scope, node.id, node);
        return this.#visitFunction(node, scope);
      case "FunctionExpression":
      case "ArrowFunctionExpression":
        return this.#visitFunction(node, scope);
      case "ClassDeclaration":
      case "ClassExpression":
        if (node.type === "ClassDeclaration") declare(scope, node.id, null);
        this.classes.push(node);
        break;
      case "PropertyDefinition":
      case "StaticBlock":
        // A field's initializer runs for each new instance, like a method.
        return this.#visitParts(node, { parent: scope, body: node, kind: "function", bindings: new Map() });
      case "BlockStatement":
        return this.#visitParts(node, this.#open(scope, node, "block"));
      case "ForInStatement":
      case "ForOfStatement":
        this.#noteWrites(node.left, scope);
        return this.#visitParts(node, this.#open(scope, node.body, "block"));
      case "ForStatement":
      case "CatchClause": {
        const inner = this.#open(scope, node.body, "block");
        if (node.type === "CatchClause") declare(inner, node.param, null);
        return this.#visitParts(node, inner);
      }
      case "SwitchStatement":
        // It has no place for a note.
        return this.#visitParts(node, { parent: scope, body: node, kind: "block", bindings: new Map() });
      case "VariableDeclaration": {
        let holder = scope;
        while (node.kind === "var" && holder.kind === "block") holder = holder.parent!;
        for (const { id, init } of node.declarations) declare(holder, id, init ?? null);
        break;
      }
      case "AssignmentExpression":
        this.#noteWrites(node.left, scope);
        break;
      case "UpdateExpression":
        this.#noteWrites(node.argument, scope);
        break;
      default:
    }
    this.#visitParts(node, scope);
  }

  #visitFunction({ params, body }: FunctionNode, outer: Scope): void {
    const scope = this.#open(outer, body, "function");
    for (const parameter of params) {
      declare(scope, parameter, body);
      this.#visit(parameter, scope);
    }
    if (body.type === "BlockStatement") this.#visitParts(body, scope);
    else this.#visit(body, scope);
  }

  #visitParts(node: AnyNode, scope: Scope): void {
    const hasFixedName = "computed" in node && !node.computed;
    for (const [field, part] of Object.entries(node) as [string, unknown][]) {
      if (hasFixedName && (field === "key" || field === "property")) continue;
      for (const each of Array.isArray(part) ? (part as unknown[]) : [part]) if (isNode(each)) this.#visit(each, scope);
    }
  }

  #noteWrites(pattern: AnyNode, scope: Scope): void {
    for (const target of targetsOf(pattern)) {
      let root = target;
      while (root.type === "MemberExpression") root = root.object;
      if (root.type === "Identifier") this.#references.push([root, scope, root === target ? "assign" : "edit"]);
    }
  }
}

function declare({ bindings }: Scope, pattern: AnyNode | null | undefined, value: AnyNode | null): void {
  for (const id of targetsOf(pattern))
    if (id.type === "Identifier")
      bindings.set(id.name, { id, value, isCaptured: false, isAssigned: false, isEdited: false });
}

/** Returns the variables and members that a pattern sets. */
function targetsOf(pattern: AnyNode | null | undefined): readonly AnyNode[] {
  switch (pattern?.type) {
    case "Identifier":
    case "MemberExpression":
      return [pattern];
    case "ArrayPattern":
      return pattern.elements.flatMap(targetsOf);
    case "ObjectPattern":
      return pattern.properties.flatMap((each) => targetsOf(each.type === "Property" ? each.value : each));
    case "AssignmentPattern":
      return targetsOf(pattern.left);
    case "RestElement":
      return targetsOf(pattern.argument);
    default:
      return [];
  }
}

function isNode(value: unknown): value is AnyNode {
  return typeof (value as Partial<AnyNode> | null | undefined)?.type === "string";
}
