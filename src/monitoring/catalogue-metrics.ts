import { gauge, type Metric, singleSample, withDistinctLabels } from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'

interface Source {
  readonly broker: Broker
}

const metrics: readonly Metric<Source>[] = [
  gauge(
    'ternmq_catalogue_revision',
    'Last revision of the catalogue that this broker knows of',
    [],
    ({ broker: { catalogue } }) => (catalogue.isJoined ? singleSample(catalogue.position.head) : []),
  ),
  gauge(
    'ternmq_catalogue_applied_revision',
    'Revision of the catalogue that this broker has applied',
    [],
    ({ broker: { catalogue } }) => (catalogue.isJoined ? singleSample(catalogue.applied) : []),
  ),
  gauge(
    'ternmq_catalogue_waiting',
    '1 while this broker waits for the catalogue, and serves no clients',
    [],
    ({ broker: { catalogue } }) =>
      catalogue.observer ? singleSample(Number(catalogue.observer.isWaiting())) : [],
  ),
  gauge(
    'ternmq_catalogue_keeper_reachable',
    '1 if this master or leader follows the keeper, or is the keeper',
    [],
    ({ broker: { catalogue, role } }) =>
      catalogue.isJoined && !role.isSlave
        ? singleSample(Number(catalogue.observer?.keeperProblem() === undefined))
        : [],
  ),
]

/** The catalogue's metrics. They are not summed, or a broker without a catalogue would report 0 and raise alerts. */
export const catalogueMetrics: readonly Metric<Source>[] = metrics.map(withDistinctLabels)
