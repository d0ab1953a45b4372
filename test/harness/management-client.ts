import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

const STEPS = new URL('../../../test/vectors/management-api.txt', import.meta.url)

export interface ApiResponse<Body> {
  readonly status: number
  readonly location: string | null
  readonly body: Body
}

/** Calls RabbitMQ's management API, at TernMQ or at RabbitMQ. The password of each user is its name. */
export class ManagementClient {
  readonly url: string

  constructor(port: number) {
    this.url = `http://127.0.0.1:${port}`
  }

  /** @param line `USER METHOD PATH`, and optionally the body */
  async send<Body>(line: string, content?: object): Promise<ApiResponse<Body>> {
    const [user, method = '', path, ...rest] = line.split(' ')
    const headers = { authorization: `Basic ${btoa(`${user}:${user}`)}`, 'content-type': 'application/json' }
    const body = Buffer.isBuffer(content) ? content : (JSON.stringify(content) ?? (rest.join(' ') || null))
    const response = await fetch(`${this.url}/api/${path}`, { method, headers, body })
    return {
      status: response.status,
      location: response.headers.get('location'),
      body: JSON.parse((await response.text()) || 'null'),
    }
  }

  async expect<Body>(expected: number, line: string, content?: object): Promise<Body> {
    const { body, status } = await this.send<Body>(line, content)
    assert.equal(status, expected, `${line}: ${status} ${JSON.stringify(body)}`)
    return body
  }
}

/** Requests for a new broker, with their status at each kind of broker. */
export function apiSteps(): { line: string; ternmq: number; rabbitmq: number }[] {
  const found = readFileSync(STEPS, 'utf8').matchAll(/^(\d+)(?:\/(\d+))? (.*)$/gm)
  return [...found].map(([, own, other = own, line = '']) => ({
    line,
    ternmq: Number(own),
    rabbitmq: Number(other),
  }))
}
