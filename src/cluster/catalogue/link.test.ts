import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ErrorKind, MqError } from '../../base/errors.ts'
import { RealClock } from '../../base/host/real/real-clock.ts'
import { Scope } from '../../base/scope.ts'
import type { CommitResult } from '../../protocol/catalogue/commit.ts'
import { EMPTY_POSITION } from '../../protocol/catalogue/entry.ts'
import { RetryingKeeperLink } from './link.ts'

/** Commits at a keeper that succeeds after these errors. */
function commitAfter(...errors: ErrorKind[]): Promise<CommitResult> {
  const clock = new RealClock()
  const commit = async (): Promise<CommitResult> => {
    const kind = errors.shift()
    if (kind) throw new MqError(kind, kind)
    return { revision: 7, isConflict: false }
  }
  const unused = (): never => assert.fail('not a commit')
  const link = new RetryingKeeperLink({
    host: { clock },
    scope: new Scope(clock),
    keeper: () => ({ commit, head: unused, reach: unused }),
    caller: unused,
  })
  return link.commit({ position: EMPTY_POSITION, reads: [], writes: [] })
}

describe('Link', () => {
  it('repeats a commit that no keeper has begun', async () => {
    assert.equal((await commitAfter('busy', 'notLeader')).revision, 7)
  })

  it('passes a refusal on', async () => {
    await assert.rejects(commitAfter('refused'), { kind: 'refused' })
  })

  it('reports an unknown outcome, and does not repeat that commit', async () => {
    for (const kind of ['timeout', 'connectionLost', 'notWritable'] as const)
      await assert.rejects(commitAfter(kind), { kind: 'timeout', message: /may or may not be recorded/ })
  })
})
