/** Finds where a file uses what it does not declare: global variables, imports, `import()` and `import.meta`. */
import type { AnyNode, CallExpression, Class, Function as FunctionNode, Identifier, Program } from "acorn";

const DEFERRING = new Set(["then", "catch", "finally", "nextTick", "queueMicrotask"]);

/** `probe` is the operand of `typeof` or `delete`, which need not exist. `construct` begins the operand of `new`. */
type Usage = "read" | "construct" | "probe" | "write";

export interface Reference {
  readonly node: Identifier;
  readonly usage: Usage;
  /** As in `{ name }`. */
  readonly isShorthand: boolean;
  readonly isStrict: boolean;
}

export interface References {
  readonly free: readonly Reference[];
  /** Each `import()` and `import.meta`. */
  readonly ofLoader: readonly AnyNode[];
  /** Where code goes on after an exception or a wait: each `try`, `await`, `for await`, and call that defers a function. */
  readonly resumptions: readonly AnyNode[];
  /** The top-level variables, each with the position of a declaration. */
  readonly declared: readonly Identifier[];
  /** The top-level variables that are assigned after their declaration. */
  readonly reassigned: ReadonlySet<string>;
  readonly hasTopLevelAwait: boolean;
}

class Scope {
  readonly names = new Set<string>();
  readonly parent: Scope | null;
  /** Where `var` declares. */
  readonly ofFunction: Scope;
  readonly isStrict: boolean;
  /** Whether `with` or `eval` may add any name. */
  isDynamic = false;

  constructor(parent: Scope | null, kind: "function" | "block", isStrict: boolean = false) {
    this.parent = parent;
    this.ofFunction = kind === "function" ? this : parent!.ofFunction;
    this.isStrict = isStrict || parent?.isStrict === true;
  }

  find(name: string): Scope | undefined {
    return this.isDynamic || this.names.has(name) ? this : this.parent?.find(name);
  }
}

export function findReferences(program: Program): References {
  const top = new Scope(null, "function", program.sourceType === "module" || saysStrict(program));
  const walk = new Walk(top);
  walk.visit(program, top);
  const free: Reference[] = [];
  const reassigned = new Set<string>();
  // Declarations are hoisted, so names are looked up after the walk.
  for (const { node, usage, scope } of walk.uses) {
    const owner = scope.find(node.name);
    if (owner === undefined)
      free.push({ node, usage, isShorthand: walk.shorthands.has(node.start), isStrict: scope.isStrict });
    else if (owner === top && usage === "write") reassigned.add(node.name);
  }
  const { ofLoader, resumptions, declared, hasTopLevelAwait } = walk;
  return { free, ofLoader, resumptions, declared, reassigned, hasTopLevelAwait };
}

function saysStrict(body: AnyNode): boolean {
  if (body.type !== "Program" && body.type !== "BlockStatement") return false;
  return body.body.some((each) => each.type === "ExpressionStatement" && each.directive === "use strict");
}

function isResumption(node: AnyNode): boolean {
  if (node.type === "ForOfStatement") return node.await;
  if (node.type !== "CallExpression") return node.type === "TryStatement" || node.type === "AwaitExpression";
  return countCallbacks(node) > 0;
}

/** Returns how many of its first arguments a call defers, judged by the name of the function. */
export function countCallbacks(node: CallExpression): number {
  const called = node.callee.type === "MemberExpression" && !node.callee.computed ? node.callee.property : node.callee;
  if (called.type !== "Identifier" || !DEFERRING.has(called.name)) return 0;
  return called.name === "then" ? 2 : 1;
}

class Walk {
  readonly uses: { readonly node: Identifier; readonly usage: Usage; readonly scope: Scope }[] = [];
  readonly shorthands = new Set<number>();
  readonly ofLoader: AnyNode[] = [];
  readonly resumptions: AnyNode[] = [];
  readonly declared: Identifier[] = [];
  hasTopLevelAwait = false;
  readonly #top: Scope;

  constructor(top: Scope) {
    this.#top = top;
  }

  /** @param role - what happens to an identifier in this place: a usage, or its declaration in that scope. */
  visit(node: AnyNode | null | undefined, scope: Scope, role: Usage | Scope = "read"): void {
    if (node === null || node === undefined) return;
    if (isResumption(node)) this.resumptions.push(node);
    switch (node.type) {
      case "Identifier":
        if (role === this.#top) this.declared.push(node);
        if (role instanceof Scope) role.names.add(node.name);
        else this.uses.push({ node, usage: role, scope });
        return;
      case "MemberExpression":
        if (node.computed) this.visit(node.property, scope);
        return this.visit(node.object, scope, role === "construct" ? role : "read");
      case "TaggedTemplateExpression":
        this.visit(node.tag, scope, role === "construct" ? role : "read");
        return this.visit(node.quasi, scope);
      case "Property":
      case "PropertyDefinition":
      case "MethodDefinition":
        if (node.type === "Property" && node.shorthand) this.shorthands.add(node.start);
        if (node.computed) this.visit(node.key, scope);
        return this.visit(node.value, scope, role);
      case "ArrayPattern":
      case "ObjectPattern":
      case "RestElement":
      case "ParenthesizedExpression":
        return this.#visitChildren(node, scope, role);
      case "AssignmentPattern":
      case "AssignmentExpression":
        this.visit(node.left, scope, node.type === "AssignmentPattern" ? role : "write");
        return this.visit(node.right, scope);
      case "UpdateExpression":
        return this.visit(node.argument, scope, "write");
      case "UnaryExpression":
        return this.visit(node.argument, scope, ["typeof", "delete"].includes(node.operator) ? "probe" : "read");
      case "NewExpression":
      case "CallExpression":
        if (!scope.isStrict && node.callee.type === "Identifier" && node.callee.name === "eval")
          scope.ofFunction.isDynamic = scope.ofFunction !== this.#top;
        for (const argument of node.arguments) this.visit(argument, scope);
        return this.visit(node.callee, scope, node.type === "NewExpression" ? "construct" : "read");
      case "AwaitExpression":
        this.hasTopLevelAwait ||= scope.ofFunction === this.#top;
        return this.visit(node.argument, scope);
      case "ImportExpression":
        this.ofLoader.push(node);
        return this.#visitChildren(node, scope);
      case "MetaProperty":
        if (node.meta.name === "import") this.ofLoader.push(node);
        return;
      case "ArrowFunctionExpression":
      case "FunctionExpression":
        return this.#visitFunction(node, scope);
      case "ClassExpression":
        return this.#visitClass(node, scope);
      default:
        return this.#visitStatement(node, scope);
    }
  }

  #visitStatement(node: AnyNode, scope: Scope): void {
    switch (node.type) {
      case "VariableDeclaration":
        this.hasTopLevelAwait ||= node.kind === "await using" && scope.ofFunction === this.#top;
        for (const { id, init } of node.declarations) {
          this.visit(id, scope, node.kind === "var" ? scope.ofFunction : scope);
          this.visit(init, scope);
        }
        return;
      case "FunctionDeclaration":
        this.visit(node.id, scope, scope.isStrict ? scope : scope.ofFunction);
        return this.#visitFunction({ ...node, id: null }, scope);
      case "ClassDeclaration":
        this.visit(node.id, scope, scope);
        return this.#visitClass(node, scope);
      case "BlockStatement":
      case "ForStatement":
        return this.#visitChildren(node, new Scope(scope, "block"));
      case "StaticBlock":
        return this.#visitChildren(node, new Scope(scope, "function"));
      case "ForInStatement":
      case "ForOfStatement": {
        const inner = new Scope(scope, "block");
        this.hasTopLevelAwait ||= node.type === "ForOfStatement" && node.await && scope.ofFunction === this.#top;
        this.visit(node.left, inner, "write");
        this.visit(node.right, inner);
        return this.visit(node.body, inner);
      }
      case "SwitchStatement": {
        const inner = new Scope(scope, "block");
        for (const each of node.cases) this.visit(each, inner);
        return this.visit(node.discriminant, scope);
      }
      case "CatchClause": {
        const inner = new Scope(scope, "block");
        this.visit(node.param, inner, inner);
        return this.visit(node.body, inner);
      }
      case "WithStatement":
        this.visit(node.object, scope);
        return this.visit(node.body, Object.assign(new Scope(scope, "block"), { isDynamic: true }));
      case "LabeledStatement":
        return this.visit(node.body, scope);
      case "ExportNamedDeclaration":
        return this.visit(node.declaration, scope);
      case "BreakStatement":
      case "ContinueStatement":
      case "ExportAllDeclaration":
      case "ImportDeclaration":
      case "Literal":
        return;
      default:
        return this.#visitChildren(node, scope);
    }
  }

  /** The default value of a parameter does not see the variables of the body. */
  #visitFunction({ id, params, body }: FunctionNode, scope: Scope): void {
    const head = new Scope(scope, "function", saysStrict(body));
    for (const each of [id, ...params]) this.visit(each, head, head);
    this.visit(body, new Scope(head, "function"));
  }

  #visitClass({ id, superClass, body }: Class, scope: Scope): void {
    const inner = new Scope(scope, "block", true);
    this.visit(id, inner, inner);
    this.visit(superClass, inner);
    this.visit(body, inner);
  }

  #visitChildren(node: AnyNode, scope: Scope, role?: Usage | Scope): void {
    for (const value of Object.values(node) as unknown[]) {
      if (Array.isArray(value)) for (const child of value) this.visit(child as AnyNode | null, scope, role);
      else if (typeof value === "object" && value !== null && "type" in value)
        this.visit(value as AnyNode, scope, role);
    }
  }
}
