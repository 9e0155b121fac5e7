// Files for attachments.

/** A PDF with one line of ASCII text. */
export function pdf(text: string): string {
  const drawing = `BT /F 24 Tf 72 760 Td (${text}) Tj ET`;
  const objects = [
    "<</Type/Catalog/Pages 2 0 R>>",
    "<</Type/Pages/Kids[3 0 R]/Count 1>>",
    "<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents 4 0 R/Resources<</Font<</F 5 0 R>>>>>>",
    `<</Length ${drawing.length}>>stream\n${drawing}\nendstream`,
    "<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>",
  ];
  let [file, table] = ["%PDF-1.4\n", "xref\n0 6\n0000000000 65535 f \n"];
  for (const [at, object] of objects.entries()) {
    table += `${String(file.length).padStart(10, "0")} 00000 n \n`;
    file += `${at + 1} 0 obj\n${object}\nendobj\n`;
  }
  return `${file}${table}trailer\n<</Size 6/Root 1 0 R>>\nstartxref\n${file.length}\n%%EOF\n`;
}

/** A TNEF stream (MS-OXTNEF) with a plain body and one file. */
export function winmail(body: string, name: string, content: Buffer): Buffer {
  const attribute = (level: number, id: number, data: Buffer): Buffer => {
    const whole = Buffer.concat([Buffer.from([level]), Buffer.alloc(8), data, Buffer.alloc(2)]);
    whole.writeUInt32LE(id, 1);
    whole.writeUInt32LE(data.length, 5);
    whole.writeUInt16LE(data.reduce((sum, byte) => sum + byte, 0) & 0xffff, whole.length - 2);
    return whole;
  };
  return Buffer.concat([
    Buffer.from("789f3e220100", "hex"),
    attribute(1, 0x2800c, Buffer.from(`${body}\0`)),
    attribute(2, 0x69002, Buffer.alloc(14)),
    attribute(2, 0x18010, Buffer.from(`${name}\0`)),
    attribute(2, 0x6800f, content),
  ]);
}
