/** Collects the limits of all machines in one record, with keys such as `kv.valueBytesMax`. */
export function namedLimits(
  machines: readonly { readonly name: string; readonly limits?: object }[],
): Readonly<Record<string, number>> {
  const limitsByName: Record<string, number> = {};
  for (const { name, limits = {} } of machines) {
    for (const [limit, value] of Object.entries(limits as Record<string, number>))
      limitsByName[`${name}.${limit}`] = value;
  }
  return limitsByName;
}
