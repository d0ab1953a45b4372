// Writes the messages of raft-rs (eraftpb.proto), also those that no engine would send.

export const MessageType = {
  hup: 0,
  beat: 1,
  propose: 2,
  append: 3,
  appendResponse: 4,
  vote: 5,
  voteResponse: 6,
  snapshot: 7,
  heartbeat: 8,
  heartbeatResponse: 9,
  unreachable: 10,
  snapshotStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResponse: 16,
  preVote: 17,
  preVoteResponse: 18,
} as const

type Value = number | Buffer | readonly (number | Buffer)[]

/** Each takes the fields of one type of protobuf message by name. */
export const rawMessage = encoder({
  type: 1,
  to: 2,
  from: 3,
  term: 4,
  logTerm: 5,
  index: 6,
  entries: 7,
  commit: 8,
  snapshot: 9,
  reject: 10,
  rejectHint: 11,
  requestSnapshot: 13,
  commitTerm: 15,
  priority: 16,
})
export const rawEntry = encoder({ type: 1, term: 2, index: 3, data: 4, context: 6 })
export const rawChange = encoder({ id: 1, type: 2, node: 3 })
export const rawNodes = encoder({ voters: 1, learners: 2, outgoing: 3 })

export function rawSnapshot(index: number, term: number, nodes: Buffer): Buffer {
  return field(2, Buffer.concat([field(1, nodes), field(2, index), field(3, term)]))
}

function encoder<Name extends string>(tags: Readonly<Record<Name, number>>) {
  return (fields: Partial<Record<Name, Value>>): Buffer =>
    Buffer.concat(
      (Object.keys(tags) as Name[]).flatMap((name) => {
        const values: Value = fields[name] ?? []
        return [values].flat().map((value) => field(tags[name], value))
      }),
    )
}

function field(tag: number, value: number | Buffer): Buffer {
  if (typeof value === 'number') return Buffer.concat([varint(tag * 8), varint(value)])
  return Buffer.concat([varint(tag * 8 + 2), varint(value.length), value])
}

function varint(value: number): Buffer {
  const bytes: number[] = []
  let rest = BigInt.asUintN(64, BigInt(value))
  for (; rest >= 128n; rest >>= 7n) bytes.push(Number(rest & 127n) + 128)
  return Buffer.from([...bytes, Number(rest)])
}
