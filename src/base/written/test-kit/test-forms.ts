/** A text as editors and shells save it, by the name of each form. */
export function savedForms(text: string): Map<string, Buffer> {
  const windows = text.replaceAll('\n', '\r\n')
  return new Map([
    ['UTF-8', Buffer.from(text)],
    ['CR', Buffer.from(text.replaceAll('\n', '\r'))],
    ['Notepad', Buffer.from(`\uFEFF${windows}`)],
    ['PowerShell', Buffer.from(`\uFEFF${windows}`, 'utf16le')],
    ['UTF-16 BE', Buffer.from(`\uFEFF${windows}`, 'utf16le').swap16()],
    ['UTF-16 LE without a mark', Buffer.from(text, 'utf16le')],
    ['UTF-16 BE without a mark', Buffer.from(text, 'utf16le').swap16()],
  ])
}
