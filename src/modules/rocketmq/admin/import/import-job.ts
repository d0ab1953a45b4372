import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { ImportReport, SkippedItem } from './import-report.ts'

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

/** State shared by all parts of an import. `context.cluster` is the target cluster. */
export interface ImportJob {
  readonly context: VerbContext
  readonly source: Cluster
  readonly options: ImportOptions
  readonly report: ImportReport
  /** Topics that had only imported messages at the target when first checked. Other clients may then send to them. */
  readonly accepted: Set<string>
}

/** Whether a server is down, has restarted or has lost its role, so that the import can continue later. */
export function isTemporary(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.retriable || error.code === 'notMaster')
}

/** Whether the target has refused a request because another import has begun. */
export function isSupersededImport(error: unknown): boolean {
  return error instanceof ClientError && error.responseCode === ResponseCode.ILLEGAL_OPERATION
}

/** Whether a server has rejected a single item, so that the import can continue with the others. */
export function isRefused(error: unknown): error is ClientError {
  return (
    error instanceof ClientError &&
    error.responseCode !== undefined &&
    !isTemporary(error) &&
    !isSupersededImport(error)
  )
}

/**
 * Runs `work`, and reports a server's rejection as a failure of this item.
 * @returns whether the work succeeded
 */
export async function attemptOrReport(
  { report }: ImportJob,
  thing: Pick<SkippedItem, 'what' | 'name'>,
  work: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await work()
    return true
  } catch (error) {
    if (!isRefused(error)) throw error
    report.addSkipped({ ...thing, reason: `${error.message}.`, isFailure: true })
    return false
  }
}

/** Returns undefined if a server rejects the request because it lacks the feature or the named object. */
export async function undefinedIfMissing<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request
  } catch (error) {
    if (isRefused(error) && error.code !== 'noPermission') return undefined
    throw error
  }
}
