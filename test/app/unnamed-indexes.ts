import { table } from "@quorate/app";

/**
 * Like `table`, but `indexes` may also be a list of fields or pairs. Stored tenants and bundles up to 0.8.0 have such
 * indexes without names.
 */
export function tableAllowingList({ indexes, ...rest }) {
  if (!Array.isArray(indexes)) return table({ ...rest, indexes });
  return { ...table(rest), indexes: indexes.map((index) => [index].flat()) };
}
