import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { RaftMember } from '../harness/raft-member.ts'
import { TestCli } from '../harness/test-cli.ts'
import { GUARDED, ROOT } from './guarded.ts'

/** Starts joined groups with users, and a NameServer of its own process that has users too. */
export async function guardedCluster(t: TestContext, sizes: Record<string, number>, settings = {}) {
  const namesrvPort = String((await freePorts()).broker)
  const namesrvAddr = `127.0.0.1:${namesrvPort}`
  const namesrv = new RaftMember({ ...GUARDED, ...settings, namesrvPort, storePathRootDir: '/store' })
  namesrv.runs = { hasNamesrv: true, hasBroker: false }
  await namesrv.start()
  const cluster = await JoinedCluster.start(t, sizes, { ...GUARDED, namesrvAddr, ...settings }).finally(() =>
    t.after(() => namesrv.stop()),
  )
  const cli = new TestCli({ namesrv: namesrvAddr })
  cli.credentials = ROOT
  /** @returns all output */
  const run = async (line: string, exitCode = 0): Promise<string> => {
    const result = await cli.run(...line.split(' '))
    assert.equal(result.exitCode, exitCode, `${line}: ${result.error}`)
    return result.out + result.error
  }
  const [keeper = ''] = Object.keys(sizes)
  await eventually(() => [...cluster.broker(keeper).catalogue.table.log.entriesOf('watcher')].length > 0)
  await run(`acl update-user root --password ${ROOT.secretKey}`)
  return { cli, cluster, namesrv, namesrvAddr, run }
}

/** The password with which a user can log in to a process now. */
export function secretAt({ system }: RaftMember, user: string): string | undefined {
  return system?.users?.principal(user)?.secret
}
