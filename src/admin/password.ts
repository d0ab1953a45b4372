import { MqError } from '../base/errors.ts'
import { decodeUserText, REPLACEMENT_CHAR, SAVE_AS_UTF8 } from '../base/written/text.ts'
import type { VerbContext } from './verb.ts'

const FILE_BYTES_MAX = 64 * 1024

type Inputs = Pick<VerbContext, 'askSecret' | 'readParts'>

/**
 * The password of `--password` or `--password-file`. Undefined if neither is given.
 * @throws MqError invalidParameter, notFound
 */
export async function givenPassword(
  context: Inputs,
  {
    password,
    passwordFile,
  }: { readonly password: string | undefined; readonly passwordFile: string | undefined },
): Promise<string | undefined> {
  if (passwordFile === undefined) return password === undefined ? undefined : requireNonEmpty(password)
  if (password !== undefined) throw invalidParameterError('Give only one of --password and --password-file.')
  const typed = passwordFile === '-' ? await typedPassword(context) : undefined
  return typed ?? passwordIn(context, passwordFile)
}

/**
 * Prompts for a password twice, as the user cannot see a typo. Undefined without a terminal.
 * @throws MqError invalidParameter
 */
export async function typedPassword({ askSecret }: Inputs): Promise<string | undefined> {
  const password = await askSecret('Password: ')
  if (password === undefined) return undefined
  if (requireNonEmpty(password) === (await askSecret('Repeat it: '))) return password
  throw invalidParameterError('The passwords differ. Nothing was changed.')
}

async function passwordIn({ readParts }: Inputs, path: string): Promise<string> {
  let content = Buffer.alloc(0)
  for await (const part of readParts(path)) {
    content = Buffer.concat([content, part])
    if (content.length > FILE_BYTES_MAX)
      throw invalidParameterError(`${path} is too large for a password: check the path`)
  }
  const text = decodeUserText({ path, content, kind: 'invalidParameter' })
  const [password = '', ...others] = text.split('\n').filter((line) => line !== '')
  if (others.length > 0) throw invalidParameterError(`${path} must have only one line, with the password`)
  if (password.includes(REPLACEMENT_CHAR)) throw invalidParameterError(`${path}: ${SAVE_AS_UTF8}`)
  return requireNonEmpty(password)
}

function requireNonEmpty(password: string): string {
  if (password === '') throw invalidParameterError('The password is empty. Nothing was changed.')
  return password
}

function invalidParameterError(message: string): MqError {
  return new MqError('invalidParameter', message)
}
