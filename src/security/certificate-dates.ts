import { X509Certificate } from 'node:crypto'
import { messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'

const WARNING_MS_MAX = 30 * 86_400_000

type Validity = Readonly<Record<'fromMs' | 'untilMs', number>>

/** Why certificates cannot be used at present. */
export interface DateProblem {
  readonly reason: string
  readonly isDamaged?: true
}

/**
 * Checks the dates of certificates, of which one must be valid.
 * @param pems see `certificatesIn`
 * @returns undefined if one is valid, or there are none
 */
export function dateProblemOf(pems: readonly string[], nowMs: number): DateProblem | undefined {
  let first: DateProblem | undefined
  for (const pem of pems) {
    const problem = problemOf(pem, nowMs)
    if (!problem) return undefined
    first ??= problem
  }
  return first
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
    // throws for an unknown kind of key
    void certificate.publicKey
  } catch (error) {
    return { reason: `is not a certificate: ${messageOf(error)}`, isDamaged: true }
  }
  const { validFrom, validTo } = certificate
  if (nowMs > Date.parse(validTo)) return { reason: `expired on ${validTo}` }
  return nowMs < Date.parse(validFrom) ? { reason: `is not valid before ${validFrom}` } : undefined
}
