import type { Report } from '../../admin/doctor/report.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { Host, Logger } from '../../base/host.ts'

const START_REFUSED_ADVICE = 'correct this first: the start is refused'

/** The shared context for checking a RocketMQ installation. Runs TernMQ's startup checks and reports the results. */
export class InstallationCheck {
  /** Path of the settings file. */
  readonly file: string
  readonly report: Report
  readonly #host: Host

  constructor(host: Host, file: string, report: Report) {
    this.#host = host
    this.file = file
    this.report = report
  }

  /** Returns the `Host` with a logger that passes warnings to `onWarning`. */
  hostFor(onWarning: (text: string) => void): Host {
    const warn = (_fields: object, text: string): void => onWarning(text)
    const log: Logger = { debug: () => undefined, info: () => undefined, warn, error: warn }
    return { ...this.#host, log }
  }

  /**
   * Runs one startup step, and reports its warnings and its error.
   * @returns undefined if the step failed
   */
  async attempt<Value>(
    what: string,
    part: (host: Host) => Value | Promise<Value>,
    todo: string = START_REFUSED_ADVICE,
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
