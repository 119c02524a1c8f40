"""Signs web tokens with OpenSSL's command line, and publishes their keys."""
import base64
import json
import re
import subprocess
import time
import uuid
from collections.abc import Mapping

from launcher import run

ISSUER, AUDIENCE = "https://issuer.example", "concord"
CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}


def encoded(data: bytes | Mapping[str, object]) -> str:
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


def openssl(*words: str) -> bytes:
    return subprocess.run(["openssl", *words], capture_output=True, check=True).stdout


class SigningKey:
    def __init__(self, algorithm: str = "RS256", name: str | None = None) -> None:
        self.algorithm, self.name, self.file = algorithm, name or uuid.uuid4().hex, f"{uuid.uuid4().hex}.key"
        kind = (["EC", "-pkeyopt", f"ec_paramgen_curve:{CURVES[algorithm][0]}"] if algorithm in CURVES
                else ["ED25519" if algorithm == "EdDSA" else "RSA"])
        run("openssl", "genpkey", "-out", self.file, "-algorithm", *kind)

    @property
    def public(self) -> dict[str, str]:
        """The key as a JSON Web Key."""
        known = {"kid": self.name, "alg": self.algorithm}
        der = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")
        if self.algorithm == "EdDSA":
            return known | {"kty": "OKP", "crv": "Ed25519", "x": encoded(der[-32:])}
        if self.algorithm in CURVES:
            curve, size = CURVES[self.algorithm]
            return known | {"kty": "EC", "crv": curve, "x": encoded(der[-2 * size:-size]), "y": encoded(der[-size:])}
        modulus = run("openssl", "rsa", "-in", self.file, "-modulus", "-noout").split("=")[1]
        return known | {"kty": "RSA", "e": "AQAB", "n": encoded(bytes.fromhex(modulus))}

    def sign(self, header: Mapping[str, object] | None = None, **claims: object) -> str:
        """A claim that is None is left out."""
        given = {"iss": ISSUER, "aud": [AUDIENCE], "sub": "shop:billing", "exp": int(time.time()) + 600,
                 "jti": uuid.uuid4().hex} | claims
        text = ".".join([encoded({"alg": self.algorithm, "kid": self.name, **(header or {})}),
                         encoded({name: value for name, value in given.items() if value is not None})])
        with open("message", "w") as file:
            file.write(text)
        if self.algorithm == "EdDSA":
            return f"{text}.{encoded(openssl('pkeyutl', '-sign', '-rawin', '-inkey', self.file, '-in', 'message'))}"
        padding = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] * (self.algorithm[0] == "P")
        openssl("dgst", f"-sha{self.algorithm[2:]}", "-sign", self.file, *padding, "-out", "signature", "message")
        with open("signature", "rb") as signed:
            signature = signed.read()
        if self.algorithm in CURVES:
            numbers = re.findall(r"INTEGER +:(\w+)", run("openssl", "asn1parse", "-inform", "DER", "-in", "signature"))
            signature = b"".join(int(number, 16).to_bytes(CURVES[self.algorithm][1]) for number in numbers)
        return f"{text}.{encoded(signature)}"
