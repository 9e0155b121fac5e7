"""Writes a vCard with vobject, or reads one from stdin and prints its values as JSON.

usage: vobject_cards.py write TEXT | read
"""

import json
import sys

import vobject


def write(text: str) -> str:
    card = vobject.vCard()
    card.add("n").value = vobject.vcard.Name(family=text, given="Alice")
    card.add("fn").value = text
    card.add("adr").value = vobject.vcard.Address(street=text, city="Town")
    card.add("org").value = [text, "Sales"]
    card.add("note").value = text
    card.add("categories").value = [text]
    card.add("bday").value = "1980-05-07"
    card.add("photo").value = b"\xff\xd8\xff" + bytes(range(256))
    card.photo.encoding_param = "b"
    return str(card.serialize())


def read(data: str) -> str:
    card = vobject.readOne(data, validate=True)
    values = {name: card.contents[name][0].value for name in ("fn", "org", "note", "categories", "bday")}
    values.update(n=vars(card.n.value), adr=vars(card.adr.value), photo=card.photo.value.hex())
    return json.dumps(values)


if __name__ == "__main__":
    sys.stdout.write(write(sys.argv[2]) if sys.argv[1] == "write" else read(sys.stdin.read()))
