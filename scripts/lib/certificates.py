"""Test certificates from OpenSSL: a CA, a broker and clients, each in the common store formats."""
import pathlib
import subprocess

PASSWORD = "changeit"
USAGE = {"server": "serverAuth,clientAuth", "client": "clientAuth"}


class Authority:
    """`ca.pem` in a directory, and what it signs beside it."""

    def __init__(self, directory: pathlib.Path, name: str = "Test CA") -> None:
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.certificate = self.directory / "ca.pem"
        self._openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "3650",
                      "-subj", f"/O=Test/CN={name}", "-keyout", "ca.key", "-out", "ca.pem", "-addext", "basicConstraints=critical,CA:TRUE",
                      "-addext", "keyUsage=critical,keyCertSign,cRLSign")

    def sign(self, name: str, subject: str, hosts: str = "DNS:localhost,IP:127.0.0.1,IP:::1", usage: str = "server", key: str = "ec",
             days: int = 825, has_extensions: bool = True) -> pathlib.Path:
        """Makes NAME.key, NAME.chain.pem, NAME.both.pem (key and chain) and NAME.p12; returns NAME.both.pem."""
        kind = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else [key]
        self._openssl("req", "-newkey", *kind, "-nodes", "-subj", subject, "-keyout", f"{name}.key", "-out", f"{name}.csr")
        (self.directory / f"{name}.ext").write_text(f"subjectAltName={hosts}\nextendedKeyUsage={USAGE[usage]}\n")
        self._openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", str(days),
                      *(["-extfile", f"{name}.ext"] if has_extensions else []), "-out", f"{name}.pem")
        own, chain = (self.directory / f"{name}.pem").read_text(), self.certificate.read_text()
        (self.directory / f"{name}.chain.pem").write_text(own + chain)
        both = self.directory / f"{name}.both.pem"
        both.write_text((self.directory / f"{name}.key").read_text() + own + chain)
        self._openssl("pkcs12", "-export", "-name", name, "-in", f"{name}.pem", "-certfile", "ca.pem", "-inkey", f"{name}.key",
                      "-out", f"{name}.p12", "-passout", f"pass:{PASSWORD}")
        return both

    def _openssl(self, *arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=self.directory, check=True, capture_output=True, text=True)
