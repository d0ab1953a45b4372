import { isThenable } from '../async/thenable.ts'
import { check, isRecord, objectWithMethods, type Rule } from '../checks.ts'
import type { HandleInfo, Instrumentation, SendInfo, SendObserver } from './instrumentation.ts'

/** The part of an OpenTelemetry span that the client uses. */
interface Span {
  setAttribute(name: string, value: string | number): unknown
  recordException(error: Error): void
  setStatus(status: { code: number; message?: string }): unknown
  end(): void
}

interface SpanOptions {
  readonly kind: number
  readonly attributes: Readonly<Record<string, string | number>>
}

/**
 * The part of `@opentelemetry/api` that is used. The program imports and passes it, so the client
 * depends on no package.
 */
export interface OpenTelemetryApi<Context> {
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: SpanOptions, context?: Context): Span }
    // `never` accepts the API's span type, which has more methods than `Span` here.
    setSpan(context: Context, span: never): Context
  }
  readonly context: {
    active(): Context
    with<Result>(context: Context, run: () => Result): Result
  }
  readonly propagation: {
    inject(context: Context, carrier: Record<string, string>): void
    extract(context: Context, carrier: Readonly<Record<string, string>>): Context
  }
}

const apiRule: Rule = {
  expected: 'the module @opentelemetry/api',
  accepts: (value) =>
    isRecord(value) && 'trace' in value && objectWithMethods('', 'getTracer').accepts(value.trace),
}

/** The numeric values of OpenTelemetry's SpanKind and SpanStatusCode. */
const SpanKind = { PRODUCER: 3, CONSUMER: 4 } as const
const STATUS_ERROR = 2

/**
 * Creates spans for sends and handlers by the semantic conventions for messaging. The configured
 * propagator carries the context in message properties (W3C `traceparent`, `tracestate`,
 * `baggage`).
 */
export function openTelemetry<Context>(api: OpenTelemetryApi<Context>): Instrumentation {
  check('api', api, apiRule)
  const tracer = api.trace.getTracer('ternmq')
  return {
    sending: (info) => traceSend(api, tracer, info),
    handling: (info, run) => traceHandler(api, tracer, info, run),
  }
}

type Tracer = ReturnType<OpenTelemetryApi<unknown>['trace']['getTracer']>

function traceSend<Context>(api: OpenTelemetryApi<Context>, tracer: Tracer, info: SendInfo): SendObserver {
  const { messages, group, kind } = info
  const topic = messages[0]?.topic ?? ''
  const attributes = {
    'messaging.system': 'rocketmq',
    'messaging.operation.name': 'send',
    'messaging.operation.type': 'send',
    'messaging.destination.name': topic,
    'messaging.rocketmq.client_group': group,
    ...(kind === 'batch' && { 'messaging.batch.message_count': messages.length }),
  }
  const span = tracer.startSpan(`send ${topic}`, { kind: SpanKind.PRODUCER, attributes })
  const properties: Record<string, string> = {}
  api.propagation.inject(api.trace.setSpan(api.context.active(), span as never), properties)
  return {
    properties,
    ended: ({ result, error }) => {
      if (result) span.setAttribute('messaging.message.id', result.messageId)
      endSpan(span, error)
    },
  }
}

function traceHandler<Context>(
  api: OpenTelemetryApi<Context>,
  tracer: Tracer,
  { message, context, group }: HandleInfo,
  run: () => unknown,
): unknown {
  const { topic, messageId } = message
  const parent = api.propagation.extract(api.context.active(), Object.fromEntries(message.properties))
  const attributes = {
    'messaging.system': 'rocketmq',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': topic,
    'messaging.consumer.group.name': group,
    'messaging.message.id': messageId,
    'messaging.rocketmq.message.delivery_count': context.deliveryCount,
  }
  // The cast is needed because the API's tracer accepts only its own context type.
  const start = tracer.startSpan as (name: string, options: SpanOptions, context: Context) => Span
  const span = start.call(tracer, `process ${topic}`, { kind: SpanKind.CONSUMER, attributes }, parent)
  return api.context.with(api.trace.setSpan(parent, span as never), () => runInSpan(span, run))
}

function runInSpan(span: Span, run: () => unknown): unknown {
  let result: unknown
  try {
    result = run()
  } catch (error) {
    endSpan(span, error)
    throw error
  }
  if (!isThenable(result)) {
    endSpan(span, undefined)
    return result
  }
  return Promise.resolve(result).then(
    (value) => {
      endSpan(span, undefined)
      return value
    },
    (error: unknown) => {
      endSpan(span, error)
      throw error
    },
  )
}

function endSpan(span: Span, error: unknown): void {
  if (error !== undefined) {
    const failure = error instanceof Error ? error : new Error(String(error))
    span.recordException(failure)
    span.setStatus({ code: STATUS_ERROR, message: failure.message })
  }
  span.end()
}
