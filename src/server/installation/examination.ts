import type { Report } from '../../admin/doctor/report.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { Host, Logger } from '../../base/host.ts'

const REFUSED = 'correct this first: the start is refused'

/** What the checks of an installation share. They call the checks of a start, and report the results. */
export class Examination {
  /** Path of the settings file. */
  readonly file: string
  readonly report: Report
  readonly #host: Host

  constructor(host: Host, file: string, report: Report) {
    this.#host = host
    this.file = file
    this.report = report
  }

  /** Returns the machine, with a log whose warnings go to `onWarning`. */
  hostFor(onWarning: (text: string) => void): Host {
    const warn = (_fields: object, text: string): void => onWarning(text)
    const log: Logger = { debug: () => undefined, info: () => undefined, warn, error: warn }
    return { ...this.#host, log }
  }

  /**
   * Runs a part of a start, and reports its warnings and its refusal.
   * @returns undefined if it was refused
   */
  async attempt<Value>(
    what: string,
    part: (host: Host) => Value | Promise<Value>,
    todo: string = REFUSED,
  ): Promise<{ readonly value: Value } | undefined> {
    try {
      return {
        value: await part(
          this.hostFor((text) =>
            this.report(what, text, 'follow this advice, or accept it: the start only warns'),
          ),
        ),
      }
    } catch (error) {
      if (!(error instanceof MqError) && errnoOf(error) === undefined) throw error
      this.report(what, messageOf(error), todo)
      return undefined
    }
  }
}
