import assert from "node:assert/strict";
import { test } from "node:test";
import { toCountedAddress } from "../../../packages/net/src/node/client-address.ts";

test("the network of an IPv6 address is found wherever its zeros are left out", () => {
  for (const [remoteAddress, counted] of [
    ["::ffff:192.0.2.1", "192.0.2.1"],
    ["1:2:3:4:5:6:7:8", "1:2:3:4::/64"],
    ["::4:5:6:7:8", "0:0:0:4::/64"],
    ["1::3:4:5:6:7:8", "1:0:3:4::/64"],
    ["1:2::", "1:2:0:0::/64"],
    ["fe80::1%eth0", "fe80:0:0:0::/64"],
  ])
    assert.equal(toCountedAddress({ remoteAddress }), counted);
});
