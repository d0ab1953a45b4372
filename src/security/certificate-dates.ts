import { X509Certificate } from 'node:crypto'
import { messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'

const WARNING_MS_MAX = 30 * 86_400_000

type Validity = Readonly<Record<'fromMs' | 'untilMs', number>>

/** Why certificates cannot be used at present. */
export interface DateProblem {
  readonly reason: string
  /** Time from which on they are valid; infinite if they never will be. */
  readonly fromMs: number
}

/**
 * Checks the dates of certificates, of which one must be valid.
 * @param pems see `certificatesIn`
 * @returns undefined if one is valid, or there are none
 */
export function dateProblemOf(pems: readonly string[], nowMs: number): DateProblem | undefined {
  let next: DateProblem | undefined
  for (const pem of pems) {
    const problem = problemOf(pem, nowMs)
    if (!problem) return undefined
    if (!next || problem.fromMs < next.fromMs) next = problem
  }
  return next
}

/** Warns in the last tenth of the validity, because some certificates and lists last for a day and others for years. */
export function endWarningOf(what: string, { fromMs, untilMs }: Validity, nowMs: number): string[] {
  if (untilMs - nowMs > Math.min((untilMs - fromMs) / 10, WARNING_MS_MAX)) return []
  return [`${what} ${nowMs > untilMs ? 'expired' : 'expires'} on ${utcText(untilMs)}`]
}

/** The validity of the first certificate of a PEM file. */
export function validityOf(pem: string): Validity {
  const { validFrom, validTo } = new X509Certificate(pem)
  return { fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) }
}

/** The certificates of a PEM file, each as PEM text. */
export function certificatesIn(text: string): string[] {
  return text.match(/-----BEGIN ([A-Z\d ]*CERTIFICATE)-----.*?-----END \1-----/gs) ?? []
}

function problemOf(pem: string, nowMs: number): DateProblem | undefined {
  let certificate: X509Certificate
  try {
    certificate = new X509Certificate(pem)
  } catch (error) {
    return { reason: `is not a certificate: ${messageOf(error)}`, fromMs: Number.POSITIVE_INFINITY }
  }
  const { validFrom, validTo } = certificate
  if (nowMs > Date.parse(validTo))
    return { reason: `expired on ${validTo}`, fromMs: Number.POSITIVE_INFINITY }
  const fromMs = Date.parse(validFrom)
  return nowMs < fromMs ? { reason: `is not valid before ${validFrom}`, fromMs } : undefined
}
