import { namesrvValueOf } from '../../../../admin/topics/queue-lists.ts'
import { pushAll } from '../../../../base/lists.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { keyOf } from './broker-pairs.ts'
import type { ImportJob } from './import-job.ts'

/** Key-value namespace at the target's NameServers with the users and roles that imports have found at a source. */
const NAMESPACE = 'TERN_IMPORT_USERS'

/** Subjects in one value, which has at most 65,536 characters. */
const PAGE_SIZE = 200

/** Reads the subjects, such as `User:ann` and `Role:staff`, that earlier runs have stored. @throws ClientError */
export async function readSubjects(job: ImportJob): Promise<string[]> {
  const subjects: string[] = []
  for (let page = 0; ; page++) {
    const value = await namesrvValueOf(job.context.cluster, pageKeyOf(job, page))
    if (value === undefined) return subjects
    pushAll(subjects, value.split('\n'))
  }
}

/**
 * Replaces the stored subjects. An interruption loses none, as long as `now` keeps the order of `before`.
 * @throws ClientError
 */
export async function storeSubjects(
  job: ImportJob,
  before: readonly string[],
  now: readonly string[],
): Promise<void> {
  if (job.options.dryRun) return
  for (let at = 0; at < Math.max(before.length, now.length); at += PAGE_SIZE) {
    const [old, value] = [before, now].map((list) => list.slice(at, at + PAGE_SIZE).join('\n'))
    const code = value ? RequestCode.PUT_KV_CONFIG : RequestCode.DELETE_KV_CONFIG
    if (value !== old)
      await job.context.cluster.eachNamesrv(code, { ...pageKeyOf(job, at / PAGE_SIZE), value })
  }
}

function pageKeyOf(job: ImportJob, page: number): { namespace: string; key: string } {
  return { namespace: NAMESPACE, key: `${keyOf(job).key}/${page}` }
}
