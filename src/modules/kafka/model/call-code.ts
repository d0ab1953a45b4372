/** The codes of the calls between the broker groups of a Kafka cluster, sent in a field of `TERN_CALL_GROUP`. */
export const CallCode = {
  VIEW: 31_301,
  CHECK_HISTORY: 31_303,
  PROBE_SOURCE: 31_320,
  TAKE_CARGO: 31_321,
  CHECK_LOSS: 31_322,
  OWNER_BATCH: 31_330,
  EXTEND: 31_340,
  PREPARE: 31_341,
  END: 31_342,
  ASK: 31_343,
  OFFSETS: 31_344,
  SETTLE: 31_345,
  SECURE: 31_346,
} as const
