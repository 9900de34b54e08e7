"""Random values as text that both databases read."""

import json
import random

ALPHABET = "abXYZ019  '\"\\,;:%_(){}[]~`/*-#?\t\néßñÅ£¥§¬€œžłőğЖдїΩλאعก中文表あｱ한―〜‖−🙂"


class Draw(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def whole(self, bits: int, is_signed: bool = True) -> int:
        """Small numbers and the limits are as likely as large numbers."""
        if is_signed:
            magnitude = self.whole(bits - 1, is_signed=False)
            return self.choice([magnitude, -magnitude - 1])
        return self.choice([0, (1 << bits) - 1, self.getrandbits(bits), self.getrandbits(self.randint(1, bits))])

    def digits(self, most: int) -> str:
        return "".join(self.choices("001234567899", k=self.randint(0, most))) or "0"

    def decimal(self, precision: int, scale: int) -> str:
        return f"{self.choice(['', '-'])}{self.digits(precision - scale)}.{self.digits(scale)}"

    def real(self, largest_exponent: int) -> str:
        exponent = self.choice([0, self.randint(-9, 9), self.randint(-largest_exponent, largest_exponent)])
        return f"{self.decimal(17, 16)}e{exponent}"

    def bits(self, count: int) -> str:
        return f"{self.whole(count, is_signed=False):0{count}b}"

    def hex(self, most_bytes: int) -> str:
        count = self.randint(0, most_bytes)
        return bytes(self.choice([0, 32, 255, self.getrandbits(8)]) for _ in range(count)).hex()

    def text(self, most: int, alphabet: str = ALPHABET) -> str:
        return "".join(self.choices(alphabet, k=self.randint(0, most)))

    def date(self, first_year: int = 1, last_year: int = 9999) -> str:
        year = self.randint(first_year, last_year)
        if self.chance(0.7):
            year = self.randint(max(first_year, 1950), min(last_year, 2050))
        return f"{year:04}-{self.randint(1, 12):02}-{self.randint(1, 28):02}"

    def time(self, hours: int = 24) -> str:
        seconds = self.choice([0, self.randrange(59)])
        return f"{self.randrange(hours):02}:{self.randrange(60):02}:{seconds:02}.{self.digits(6)}"

    def json(self, alphabet: str = ALPHABET) -> str:
        return json.dumps(self._document(3, alphabet), ensure_ascii=False)

    def _document(self, depth: int, alphabet: str) -> object:
        if depth == 0 or self.chance(0.3):
            return self.choice([None, True, self.whole(64), self.whole(17), float(self.real(30)), self.text(6, alphabet)])

        items = [self._document(depth - 1, alphabet) for _ in range(self.randrange(4))]
        if self.chance(0.5):
            return items
        return {self.text(3, alphabet): item for item in items}
