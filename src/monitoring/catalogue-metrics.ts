import { distinct, gauge, type Metric, one } from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'

interface Source {
  readonly broker: Broker
}

const metrics: readonly Metric<Source>[] = [
  gauge(
    'ternmq_catalogue_revision',
    'Last revision of the catalogue that this broker knows of',
    [],
    ({ broker: { catalogue } }) => (catalogue.isJoined ? one(catalogue.position.head) : []),
  ),
  gauge(
    'ternmq_catalogue_applied_revision',
    'Revision of the catalogue that this broker has applied',
    [],
    ({ broker: { catalogue } }) => (catalogue.isJoined ? one(catalogue.applied) : []),
  ),
  gauge(
    'ternmq_catalogue_waiting',
    '1 while this broker waits for the catalogue, and serves no clients',
    [],
    ({ broker: { catalogue } }) => (catalogue.observer ? one(Number(catalogue.observer.isWaiting())) : []),
  ),
  gauge(
    'ternmq_catalogue_keeper_reachable',
    '1 if this master or leader follows the keeper, or is the keeper',
    [],
    ({ broker: { catalogue, role } }) =>
      catalogue.isJoined && !role.isSlave
        ? one(Number(catalogue.observer?.keeperProblem() === undefined))
        : [],
  ),
]

/** A broker outside a catalogue has no samples. Their sum would be 0, which begins alerts. */
export const catalogueMetrics: readonly Metric<Source>[] = metrics.map(distinct)
