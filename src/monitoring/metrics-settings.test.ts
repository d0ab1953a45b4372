import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { queueMetrics } from '../modules/amqp/admin/queue-metrics.ts'
import { sessionMetrics } from '../modules/mqtt/admin/session-metrics.ts'
import { brokerMetrics } from './broker-metrics.ts'
import { exporterMetrics } from './exporter/exporter-metrics.ts'
import { checkMetricsTarget, metricsSettings, pairsOf, USED_LABELS } from './metrics-settings.ts'
import { processMetrics } from './process-metrics.ts'

const { metricsGrpcExporterHeader, metricsGrpcExporterTarget, metricsLabel } = metricsSettings

describe('the settings of metrics', () => {
  it('read pairs with spaces, and with colons in values', () => {
    assert.deepEqual(pairsOf(' a: b c,,d:e:f'), [
      ['a', 'b c'],
      ['d', 'e:f'],
    ])
  })

  it('refuse labels that would break the page', () => {
    for (const given of ['a', 'a:', 'a-b:c', '__name__:x', 'env:prod,topic:x', 'a:b\nc'])
      assert.throws(() => metricsLabel.parse('metricsLabel', given), /^MqError: metricsLabel /, given)
    const labels = [
      ...processMetrics,
      ...brokerMetrics,
      ...queueMetrics,
      ...sessionMetrics,
      ...exporterMetrics,
    ].flatMap((each) => each.labels)
    assert.deepEqual(
      labels.filter((label) => !USED_LABELS.has(label)),
      [],
    )
  })

  it('refuse wrong headers and targets without repeating them', () => {
    const isDiscreet = ({ message }: Error): boolean =>
      message.startsWith('x ') && !message.includes('s3cret')
    for (const given of ['s3cret', 'key=s3cret', 'a b:s3cret', 'key:s3cretä', 'Host:s3cret'])
      assert.throws(() => metricsGrpcExporterHeader.parse('x', given), isDiscreet, given)
    for (const given of ['http://me:s3cret@host', 'host/?key=s3cret', 'ftp://s3cret', 'host:s3cret'])
      assert.throws(() => metricsGrpcExporterTarget.parse('x', given), isDiscreet, given)
  })

  it('require a target for OTLP', () => {
    const config = { metricsExporterType: 'OTLP_HTTP', metricsGrpcExporterTarget: '' }
    assert.throws(() => checkMetricsTarget(config), /set metricsGrpcExporterTarget, such as .*4318/)
  })
})
