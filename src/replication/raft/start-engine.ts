import type { Host } from '../../base/host.ts'
import type { Engine } from './engine/engine.ts'
import { WasmEngine } from './engine/wasm-engine.ts'
import type { RaftLog } from './log/raft-log.ts'
import { learnersOf, type Roster, votersOf } from './log/roster.ts'
import { HEARTBEAT_TICKS, type Timing } from './timing.ts'

/** Maximum unanswered appends per member. With their maximum size, this limits the data in flight. */
const IN_FLIGHT_MAX = 32
const MESSAGE_BYTES_MAX = 512 * 1024

/** Creates the Raft engine from the stored log. @param roster the members after the last applied entry */
export function startEngine(host: Host, log: RaftLog, roster: Roster, timing: Timing): Engine {
  const { applied, snapshot, state } = log
  const entries = log.entriesAfter(snapshot.index)
  // A membership change is proposed only after the previous one commits, so all but the last are committed. A member
  // that forgot two changes could be elected by voters that do not overlap with the current ones.
  const changedBefore = entries.filter(({ change }) => change).at(-2)?.index ?? 0
  return new WasmEngine({
    node: state.node,
    random: host.random,
    log: host.log,
    heartbeatTicks: HEARTBEAT_TICKS,
    electionTicks: timing.electionTicks,
    inFlightMax: IN_FLIGHT_MAX,
    messageBytesMax: MESSAGE_BYTES_MAX,
    stored: {
      base: { index: snapshot.index, term: snapshot.term },
      entries,
      term: state.term,
      vote: state.vote,
      committed: Math.max(applied, changedBefore),
      applied,
      voters: votersOf(roster),
      learners: learnersOf(roster),
    },
  })
}
