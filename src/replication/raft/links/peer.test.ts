import assert from 'node:assert/strict'
import { it } from 'node:test'
import { RELEASE } from '../../../base/release.ts'
import { ticksOf } from '../timing.ts'
import type { FrameLink } from './frame-link.ts'
import type { MemberReport } from './member-report.ts'
import { Peer } from './peer.ts'

function linked(): { peer: Peer; link: FrameLink } {
  const peer = new Peer('n0', '')
  const link = { isHeard: true, destroy: (): void => peer.unlink(link) } as FrameLink
  peer.link(link, { name: 'n0', address: '', instance: '', shared: {}, release: RELEASE })
  peer.setReport({} as MemberReport)
  return { peer, link }
}

it('a peer without reports has fallen silent until its next one, unless its connection has ended', () => {
  const [ended, silent] = [linked(), linked()]
  ended.link.destroy()
  for (let tick = 0; tick < ticksOf(4000); tick++) for (const { peer } of [ended, silent]) peer.tick()
  assert.deepEqual([ended.peer.hasFallenSilent, silent.peer.hasFallenSilent], [false, true])
  silent.peer.setReport({} as MemberReport)
  assert.equal(silent.peer.hasFallenSilent, false)
})
