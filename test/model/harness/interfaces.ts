/** Notes which public methods of a component have succeeded in the runs of a model test. */
export class Interfaces {
  /** By full name, such as `Kv.put`. */
  readonly #hasSucceeded = new Map<string, boolean>();

  /** The methods and getters that no run has used with success. */
  get unused(): string[] {
    return [...this.#hasSucceeded].filter(([, hasSucceeded]) => !hasSucceeded).map(([name]) => name);
  }

  /**
   * Returns a stand-in for `object`. Its members are found by reflection, so a new method needs a command.
   *
   * @param others - members that another model uses, or that the public type does not have.
   */
  cover<T extends object>(type: string, object: T, others: readonly string[] = []): T {
    const note = (member: PropertyKey) => void this.#hasSucceeded.set(`${type}.${String(member)}`, true);
    for (const member of membersOf(object).filter((each) => !others.includes(each)))
      if (!this.#hasSucceeded.has(`${type}.${member}`)) this.#hasSucceeded.set(`${type}.${member}`, false);
    const get = (_: object, member: PropertyKey) => {
      const value = object[member];
      if (typeof value !== "function") {
        note(member);
        return value;
      }
      return (...parameters: unknown[]) => {
        const result = value.apply(object, parameters);
        if (result instanceof Promise) return result.then((fulfilled) => (note(member), fulfilled));
        note(member);
        return result === object ? standIn : result;
      };
    };
    // A proxy of the object itself could not replace the methods of a frozen one.
    const standIn = new Proxy({}, { get, has: (_, member) => member in object }) as T;
    return standIn;
  }
}

function membersOf(object: object | null): string[] {
  if (object === null || object === Object.prototype) return [];
  const own = Reflect.ownKeys(object).filter((member) => {
    const { value, get } = Object.getOwnPropertyDescriptor(object, member)!;
    return member !== "constructor" && (typeof value === "function" || get !== undefined);
  });
  return [...own.map(String), ...membersOf(Object.getPrototypeOf(object))];
}
