import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { ImportReport, NotTaken } from './import-report.ts'

/** The options of `ternmq import`. */
export interface ImportOptions {
  readonly topics: string | undefined
  readonly groups: string | undefined
  readonly sourceCluster: string | undefined
  readonly cluster: string | undefined
  readonly skipUsers: boolean
  readonly delays: 'auto' | 'take' | 'leave'
  readonly append: boolean
  readonly follow: boolean
  readonly rate: number | undefined
  readonly waitSeconds: number
  readonly dryRun: boolean
}

/** What all parts of an import share. The cluster of `context` is the target. */
export interface ImportJob {
  readonly context: VerbContext
  readonly source: Cluster
  readonly options: ImportOptions
  readonly report: ImportReport
  /** Topics whose messages were accepted in this run. Others may send to them from then on. */
  readonly accepted: Set<string>
}

/** Whether a server is down, has restarted or has lost its role, so that the import can continue later. */
export function isTemporary(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.retriable || error.code === 'notMaster')
}

/** Whether the target has refused a request because another import has begun. */
export function isReplaced(error: unknown): boolean {
  return error instanceof ClientError && error.responseCode === ResponseCode.ILLEGAL_OPERATION
}

/** Whether a server has refused one thing, which does not keep the import from the others. */
export function isRefused(error: unknown): error is ClientError {
  return (
    error instanceof ClientError &&
    error.responseCode !== undefined &&
    !isTemporary(error) &&
    !isReplaced(error)
  )
}

/**
 * Does something, and reports a refusal as a failure of this thing.
 * @returns whether it is done
 */
export async function attempt(
  { report }: ImportJob,
  thing: Pick<NotTaken, 'what' | 'name'>,
  work: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await work()
    return true
  } catch (error) {
    if (!isRefused(error)) throw error
    report.leave({ ...thing, reason: `${error.message}.`, isFailure: true })
    return false
  }
}

/** Returns undefined if a server refuses a request, as it lacks a feature or what the request names. */
export async function unlessLacking<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request
  } catch (error) {
    if (isRefused(error) && error.code !== 'noPermission') return undefined
    throw error
  }
}
