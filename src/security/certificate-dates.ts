import { X509Certificate } from 'node:crypto'
import { messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'

const WARNING_MS_MAX = 30 * 86_400_000

type Validity = Readonly<Record<'fromMs' | 'untilMs', number>>

/** Why a certificate is unusable now: it is expired, not yet valid, or damaged. */
export interface DateProblem {
  readonly reason: string
  readonly isDamaged?: true
}

/**
 * Checks that at least one of the certificates is valid now.
 * @param pems one PEM text per certificate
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

/**
 * Returns an expiry warning in the last tenth of the validity period (at most 30 days), as periods range from a day to
 * years.
 */
export function expiryWarningOf(what: string, { fromMs, untilMs }: Validity, nowMs: number): string[] {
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
    // Access the public key only to validate it: the getter throws for an unknown key type.
    void certificate.publicKey
  } catch (error) {
    return { reason: `is not a certificate: ${messageOf(error)}`, isDamaged: true }
  }
  const { validFrom, validTo } = certificate
  if (nowMs > Date.parse(validTo)) return { reason: `expired on ${validTo}` }
  return nowMs < Date.parse(validFrom) ? { reason: `is not valid before ${validFrom}` } : undefined
}
