import { MqError } from '../../base/errors.ts'

/** Why the records of a batch cannot be read. */
export class BatchError extends MqError {
  readonly fault: 'invalid' | 'tooLarge' | 'noCodec'

  constructor(fault: BatchError['fault'], message: string) {
    // Skip the stack trace: every batch of a request can be refused, and the trace is most of that cost.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    super(fault === 'noCodec' ? 'notSupported' : 'messageIllegal', message)
    Error.stackTraceLimit = stackTraceLimit
    this.fault = fault
  }
}
