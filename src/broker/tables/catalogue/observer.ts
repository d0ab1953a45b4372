import type { OperationStatus } from '../../../protocol/catalogue/operations.ts'
import type { Overview } from '../../../protocol/catalogue/overview.ts'

/** What metrics and alerts need from the layer `cluster`. */
export interface CatalogueObserver {
  isWaiting(): boolean
  /** Why the last poll at the keeper has failed. Only leaders of other groups poll. */
  keeperProblem(): string | undefined
  overview(): Promise<Overview>
  /** Empty unless this broker leads the keeper. */
  operations(): readonly OperationStatus[]
}
