import express from "express";

const app = express().use(express.json());
const charges = new Map();
app.post("/charges", (req, res) => {
  const key = req.get("idempotency-key");
  if (!charges.has(key)) charges.set(key, { id: charges.size + 1, order: req.body.order });
  res.json(charges.get(key));
});
app.get("/charges", (req, res) => res.json([...charges.values()]));
app.listen(Number(process.env.PORT), process.env.HOST);
