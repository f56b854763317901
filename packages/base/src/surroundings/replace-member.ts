export type Method = (this: unknown, ...values: unknown[]) => unknown;

/** Replaces a method or getter of the platform for good, unless it is absent or frozen. */
export function replaceMember(owner: object | undefined, key: string, wrap: (original: Method) => Method): void {
  const descriptor = owner === undefined ? undefined : Object.getOwnPropertyDescriptor(owner, key);
  if (descriptor === undefined) return;
  const slot = "get" in descriptor ? "get" : "value";
  const original = Reflect.get(descriptor, slot) as Method;
  const wrapper = Object.defineProperties(wrap(original), {
    name: { value: original.name },
    length: { value: original.length },
  });
  Reflect.defineProperty(owner!, key, { [slot]: wrapper });
}
