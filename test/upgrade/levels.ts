// `ternmq cluster upgrade` goes to the highest level. Its requests can stop at any other.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { until } from '../harness/eventually.ts'
import { clientAt, type Site } from './group.ts'

export async function raiseLevel(site: Site, level: number): Promise<void> {
  await using client = await clientAt(site)
  const extFields = {
    level: String(level),
    ignoresAbsent: 'false',
    isDryRun: 'false',
    adoptsRetention: 'true',
  }
  await client.admin.ask(site.address, { code: RequestCode.TERN_RAISE_FEATURE_LEVEL, extFields })
}

/** Makes a lone group the keeper of a new catalogue. */
export async function foundCatalogue(site: Site, level: number): Promise<void> {
  await using client = await clientAt(site)
  const call = async (code: number, fields: object): Promise<{ isDone?: boolean }> => {
    const { body } = await client.admin.ask(site.address, { code, body: Buffer.from(JSON.stringify(fields)) })
    return JSON.parse(body.toString())
  }
  const adoption = { run: 1, keeper: site.brokerName, leaves: false, undecided: [] }
  await until(async () => (await call(RequestCode.TERN_ADOPT_GROUP, adoption)).isDone === true)
  await call(RequestCode.TERN_RAISE_CATALOGUE_LEVEL, { level, first: site.brokerName })
}

/** The format of a store, the level that a program must support, and the features that the store has used. */
export function formatOf({ dir }: BrokerProcess): { format: number; levelMin: number; used: string[] } {
  const { format, group, levelMin, used } = JSON.parse(readFileSync(join(dir, 'ternmq/format.json'), 'utf8'))
  return { format, levelMin: group?.levelMin ?? levelMin ?? 1, used: group?.used ?? used ?? [] }
}
