export const REPLY_CODES = {
  NO_ROUTE: 312,
  CONNECTION_FORCED: 320,
  ACCESS_REFUSED: 403,
  NOT_FOUND: 404,
  RESOURCE_LOCKED: 405,
  PRECONDITION_FAILED: 406,
  FRAME_ERROR: 501,
  SYNTAX_ERROR: 502,
  COMMAND_INVALID: 503,
  CHANNEL_ERROR: 504,
  UNEXPECTED_FRAME: 505,
  RESOURCE_ERROR: 506,
  NOT_ALLOWED: 530,
  NOT_IMPLEMENTED: 540,
  INTERNAL_ERROR: 541,
} as const

export type ReplyName = keyof typeof REPLY_CODES

/** The reason to close a channel or a connection. Its message is the reply text. */
export class AmqpError extends Error {
  readonly code: number

  constructor(reply: ReplyName, text: string) {
    super(`${reply} - ${text}`)
    this.code = REPLY_CODES[reply]
  }

  get closesConnection(): boolean {
    return this.code < 400 || this.code >= 500
  }
}
