import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import type { MetricData } from '@opentelemetry/sdk-metrics'
import { realUploads } from '../../base/host/real/real-uploads.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { subscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import { sourceOf } from '../test-kit/whole-page.ts'
import { startOtlpExport } from './otlp-export.ts'
import { OtlpReader, POINTS_PER_REQUEST } from './otlp-reader.ts'

const INTERVAL_MS = 1000
const TIMEOUT_MS = 300

function opened(t: TestContext): ModuleFixture {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  test.topic('orders')
  return test
}

function readerOf({ broker }: ModuleFixture, isDelta: boolean): OtlpReader {
  return new OtlpReader({ ...sourceOf(broker), labels: { env: 'test' } }, isDelta)
}

/** Lets the virtual clock run the slices of some work. */
async function finished<Result>({ clock }: ModuleFixture, work: Promise<Result>): Promise<Result> {
  let isDone = false
  const end = (): void => {
    isDone = true
  }
  work.then(end, end)
  while (!isDone) await clock.settle()
  return work
}

/** @param failing the request with this metric fails */
function requestsOf(test: ModuleFixture, reader: OtlpReader, failing = ''): Promise<MetricData[][]> {
  const read = async (): Promise<MetricData[][]> => {
    const requests: MetricData[][] = []
    for await (const metrics of reader.read(test.broker)) {
      if (metrics.some(({ descriptor }) => descriptor.name === failing)) break
      requests.push(metrics)
    }
    return requests
  }
  return finished(test, read())
}

function pointsOf(requests: MetricData[][], name: string): { attributes: object; value: unknown }[] {
  return requests
    .flat()
    .filter(({ descriptor }) => descriptor.name === name)
    .flatMap(({ dataPoints }) => dataPoints.map(({ attributes, value }) => ({ attributes, value })))
}

/** Exports to a server. Its log lines are events `line`, with the error or the text. */
async function exportTo(
  t: TestContext,
  { broker, clock }: ModuleFixture,
  metricsExporterType: 'OTLP_GRPC' | 'OTLP_HTTP',
  server: Server,
): Promise<EventEmitter> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const lines = new EventEmitter()
  const write = ({ count, error }: { count?: number; error?: string }, text: string): void =>
    void lines.emit('line', error ?? text, count)
  const config = {
    metricsExporterType,
    metricsGrpcExporterTarget: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    metricsGrpcExporterHeader: 'Authorization:Bearer s3cret',
    metricGrpcExporterIntervalInMills: INTERVAL_MS,
    metricGrpcExporterTimeOutInMills: TIMEOUT_MS,
    metricLoggingExporterIntervalInMills: INTERVAL_MS,
    metricsForRabbitmq: false,
    ...{ metricsInDelta: false, metricsLabel: '', metricsPromExporterHost: '', metricsPromExporterPort: 0 },
  }
  const host = { clock, log: { debug: write, info: write, warn: write, error: write } }
  const running = startOtlpExport({ host, config, source: sourceOf(broker), uploads: realUploads })
  t.after(() => {
    running.close()
    server.close()
  })
  return lines
}

describe('the export to OpenTelemetry', () => {
  it("has RocketMQ's names, units and attributes", async (t) => {
    const test = opened(t)
    await test.send({ topic: 'orders' })
    test.broker.groups.getOrCreate('g')
    test.broker.offsets.of('g', 'orders').commit(0, 0)
    const requests = await requestsOf(test, readerOf(test, false))
    const units = new Map(requests.flat().map(({ descriptor: { name, unit } }) => [name, unit]))
    const names = ['consumer_lag_latency', 'storage_size', 'storage_flush_behind_bytes', 'messages_in_total']
    assert.deepEqual(
      names.map((name) => units.get(`rocketmq_${name}`)),
      ['milliseconds', 'bytes', 'bytes', ''],
    )
    const { brokerClusterName: cluster, brokerName: node_id } = test.broker.settings
    const shared = { cluster, node_id, node_type: 'broker', env: 'test' }
    assert.deepEqual(pointsOf(requests, 'rocketmq_consumer_lag_messages'), [
      {
        attributes: { topic: 'orders', consumer_group: 'g', is_system: false, is_retry: false, ...shared },
        value: 1,
      },
    ])
  })

  it('includes a delta that was not delivered in the next one', async (t) => {
    const test = opened(t)
    const [reader, name] = [readerOf(test, true), 'rocketmq_messages_in_total']
    const deltas: unknown[] = []
    for (const failing of ['', name, '', '']) {
      await test.send({ topic: 'orders' })
      deltas.push(pointsOf(await requestsOf(test, reader, failing), name)[0]?.value)
    }
    assert.deepEqual(deltas, [1, undefined, 2, 1])
  })

  it('divides many series into small requests [sweep]', async (t) => {
    const test = opened(t)
    for (let id = 0; id < 600; id++) {
      test.broker.groups.put(subscriptionGroupConfig(`g${id}`))
      test.broker.offsets.of(`g${id}`, 'orders').commit(0, 0)
    }
    const requests = await requestsOf(test, readerOf(test, false))
    assert.equal(pointsOf(requests, 'rocketmq_consumer_lag_messages').length, 600)
    for (const metrics of requests)
      assert.ok(metrics.reduce((sum, { dataPoints }) => sum + dataPoints.length, 0) <= POINTS_PER_REQUEST)
  })

  it('reports a silent and a refusing gRPC collector, and its recovery', async (t) => {
    const test = opened(t)
    let status: string | undefined
    const server = createHttp2Server().on('stream', (stream: ServerHttp2Stream, { authorization }) => {
      stream.resume().on('error', () => undefined)
      if (status)
        stream.respond({ 'grpc-status': status, 'grpc-message': authorization }, { endStream: true })
    })
    const lines = await exportTo(t, test, 'OTLP_GRPC', server)
    await Promise.all([once(server, 'stream'), test.clock.advance(INTERVAL_MS)])
    const nextLine = async (ms: number): Promise<unknown> =>
      (await Promise.all([once(lines, 'line'), test.clock.advance(ms)]))[0][0]
    assert.equal(await nextLine(TIMEOUT_MS), 'no response within 300 ms')
    status = '16'
    assert.equal(await nextLine(INTERVAL_MS), 'the collector responds with gRPC status 16')
    status = '0'
    assert.equal(await nextLine(INTERVAL_MS), 'the export of metrics works again')
  })

  for (const type of ['OTLP_HTTP', 'OTLP_GRPC'] as const)
    it(`reports the data points that a collector rejects with ${type}`, async (t) => {
      const test = opened(t)
      let rejectedCount = 0
      const rejection = (): Buffer => {
        rejectedCount += 7
        return Buffer.of(0x0a, 2, 0x08, 7)
      }
      const server =
        type === 'OTLP_HTTP'
          ? createServer((_, response) => response.setHeader('connection', 'close').end(rejection()))
          : createHttp2Server((request, response) => {
              response.addTrailers({ 'grpc-status': '0' })
              request.resume().on('end', () => response.end(Buffer.of(0, 0, 0, 0, 4, ...rejection())))
            })
      const lines = await exportTo(t, test, type, server)
      const logged = once(lines, 'line')
      await test.clock.advance(INTERVAL_MS)
      const [line, count] = await finished(test, logged)
      assert.deepEqual([line, count], ['the collector has rejected data points: see its log', rejectedCount])
    })

  it('sends its headers over HTTP, and follows no redirection', async (t) => {
    const test = opened(t)
    const seen: unknown[] = []
    const server = createServer(({ headers, url }, response) => {
      seen.push([url, headers.authorization])
      response.writeHead(307, { location: '/other', connection: 'close' }).end()
    })
    const lines = await exportTo(t, test, 'OTLP_HTTP', server)
    const [[line]] = await Promise.all([once(lines, 'line'), test.clock.advance(INTERVAL_MS)])
    assert.equal(line, 'the collector responds with HTTP status 307')
    assert.deepEqual(seen, [['/v1/metrics', 'Bearer s3cret']])
  })
})
