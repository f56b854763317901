const FLOAT32_NAN = 0x7fc0_0000;
const FLOAT64_NAN = 0x7ff8_0000_0000_0000n;

/**
 * Returns the same numbers, with the same bits for each NaN. Processors of different types compute
 * NaNs with different bits, so replicas could otherwise get different bytes.
 */
export function unifyNans(numbers: Float32Array | Float64Array): Float32Array | Float64Array {
  if (!numbers.includes(Number.NaN)) return numbers;
  const copy = numbers.slice();
  const bits = copy instanceof Float32Array ? new Uint32Array(copy.buffer) : new BigUint64Array(copy.buffer);
  copy.forEach((number, index) => {
    if (Number.isNaN(number)) bits[index] = copy instanceof Float32Array ? FLOAT32_NAN : FLOAT64_NAN;
  });
  return copy;
}
