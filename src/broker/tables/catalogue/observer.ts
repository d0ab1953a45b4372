import type { OperationStatus } from '../../../protocol/catalogue/operations.ts'
import type { CatalogueOverview } from '../../../protocol/catalogue/overview.ts'

/** The catalogue status that metrics and alerts need from the `cluster` layer. */
export interface CatalogueObserver {
  isWaiting(): boolean
  /** Why the last poll of the catalogue's keeper group has failed. Only the leaders of other groups poll. */
  keeperProblem(): string | undefined
  overview(): Promise<CatalogueOverview>
  /** The status of the cluster's operations. Empty unless this broker leads the catalogue's keeper group. */
  operations(): readonly OperationStatus[]
}
