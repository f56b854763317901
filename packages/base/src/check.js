/**
 * These functions check decoded values. Pass every value from a client or peer through one of them
 * before you use it. A function `expect…` checks one value. A function `check…` returns a check,
 * which can be combined with others: `checkTuple(checkInt(1, 9), checkText(64))`.
 */
/** Expects an integer from `from` to `to`, both included. Refuses −0. */
export function expectInt(value, from, to) {
    if (typeof value !== "number" || !Number.isInteger(value) || value < from || value > to || Object.is(value, -0)) {
        throw expected(`an integer from ${from} to ${to}`, value);
    }
    return value;
}
/** Expects a finite number from `from` to `to`, both included. */
export function expectNumber(value, from, to) {
    if (typeof value !== "number" || !(value >= from && value <= to) || !Number.isFinite(value)) {
        throw expected(`a number from ${from} to ${to}`, value);
    }
    return value;
}
/** Expects a string of at most `lengthMax` UTF-16 units, as `length` counts them. */
export function expectText(value, lengthMax) {
    if (typeof value !== "string" || value.length > lengthMax)
        throw expected(`a string of at most ${lengthMax} characters`, value);
    return value;
}
/** Expects at most `lengthMax` bytes. By default, any length is allowed. */
export function expectBytes(value, lengthMax = Infinity) {
    if (!(value instanceof Uint8Array) || value.length > lengthMax) {
        throw expected(lengthMax === Infinity ? "bytes" : `at most ${lengthMax} bytes`, value);
    }
    return value;
}
/** Expects an array of at most `lengthMax` items. Does not check the items. */
export function expectList(value, lengthMax) {
    if (!Array.isArray(value) || value.length > lengthMax)
        throw expected(`a list of at most ${lengthMax}`, value);
    return value;
}
/** Expects an array of exactly `length` items. Does not check the items. */
export function expectTuple(value, length) {
    if (!Array.isArray(value) || value.length !== length)
        throw expected(`an array of ${length}`, value);
    return value;
}
/** Expects an object. Does not check its fields. */
export function expectObject(value) {
    if (typeof value !== "object" || value === null)
        throw new TypeError("expected an object");
    return value;
}
/** Returns a check for an integer from `from` to `to`, both included. Refuses −0. */
export function checkInt(from, to) {
    return (value) => expectInt(value, from, to);
}
/** Returns a check for a finite number from `from` to `to`, both included. */
export function checkNumber(from, to) {
    return (value) => expectNumber(value, from, to);
}
/** Returns a check for a string of at most `lengthMax` UTF-16 units. */
export function checkText(lengthMax) {
    return (value) => expectText(value, lengthMax);
}
/** Returns a check for at most `lengthMax` bytes. */
export function checkBytes(lengthMax) {
    return (value) => expectBytes(value, lengthMax);
}
/** Accepts `true` or `false`. */
export function checkBoolean(value) {
    if (typeof value !== "boolean")
        throw expected("true or false", value);
    return value;
}
/** Accepts only `null`. */
export function checkNull(value) {
    if (value !== null)
        throw expected("null", value);
    return null;
}
/** Returns a check for one of the values `allowed`. */
export function checkOneOf(...allowed) {
    return (value) => {
        if (!allowed.includes(value))
            throw expected(`one of ${allowed.join(", ")}`, value);
        return value;
    };
}
/** Returns a check for `null`, or what `check` accepts. */
export function checkNullable(check) {
    return (value) => (value === null ? null : check(value));
}
/**
 * Returns a check for an array with one item for each of `checks`, in this order. The check returns
 * the array itself, or a copy if one of `checks` returned a different item.
 */
export function checkTuple(...checks) {
    return (value) => {
        const items = expectTuple(value, checks.length);
        let result = null;
        for (let index = 0; index < checks.length; index++) {
            const checked = checks[index](items[index]);
            if (checked !== items[index])
                (result ??= [...items])[index] = checked;
        }
        return (result ?? items);
    };
}
/** Returns a check for an array of at most `lengthMax` items that `check` accepts. */
export function checkList(check, lengthMax) {
    return (value) => expectList(value, lengthMax).map((item) => check(item));
}
/**
 * Returns a check for tuples of several kinds. The first item of each tuple is an integer, which
 * says the kind of the tuple. `kinds` has one check for each kind, which gets the whole tuple:
 * `checkKinds({ 1: checkTuple(checkInt(1, 1), …), 2: … })`.
 */
export function checkKinds(kinds) {
    const checks = new Map(Object.entries(kinds).map(([kind, check]) => [Number(kind), check]));
    return (value) => {
        const check = Array.isArray(value) ? checks.get(value[0]) : undefined;
        if (check === undefined)
            throw expected(`an array that begins with one of ${[...checks.keys()].join(", ")}`, value);
        return check(value);
    };
}
function expected(what, value) {
    return new TypeError(`expected ${what}, got ${describe(value)}`);
}
function describe(value) {
    if (value === null || value === undefined || typeof value === "boolean" || typeof value === "number")
        return String(value);
    if (typeof value === "string")
        return `a string of ${value.length} characters`;
    if (value instanceof Uint8Array)
        return `${value.length} bytes`;
    if (Array.isArray(value))
        return `an array of ${value.length}`;
    return typeof value === "object" ? "an object" : `a ${typeof value}`;
}
