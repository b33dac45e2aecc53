package tlsconfig

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
)

// The ASN.1 structures of an encrypted private key as OpenSSL writes it (RFC 5958, EncryptedPrivateKeyInfo;
// RFC 8018, PBES2 with PBKDF2).
//
// The standard library cannot decrypt this format. github.com/youmark/pkcs8 and go.step.sm/crypto/pemutil
// support only SHA-1 and SHA-256 in PBKDF2, so they reject keys that OpenSSL accepts. They also do not bound
// the iteration count or check lengths before decrypting, so a damaged file could hang or crash a server that
// reloads it.
type (
	encryptedKey struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	pbes2 struct {
		Derive, Encrypt pkix.AlgorithmIdentifier
	}
	pbkdf2Params struct {
		Salt   []byte
		Rounds int
		Length int                      `asn1:"optional"`
		Hash   pkix.AlgorithmIdentifier `asn1:"optional"`
	}
)

var (
	oidPBES2  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}

	// keyHashes maps the last arc of an OID under oidHashes to its hash function.
	keyHashes = map[int]func() hash.Hash{7: sha1.New, 8: sha256.New224, 9: sha256.New, 10: sha512.New384, 11: sha512.New}
	oidHashes = asn1.ObjectIdentifier{1, 2, 840, 113549, 2}

	// keySizes maps the last arc of an AES-CBC OID to its key size in bytes.
	keySizes  = map[int]int{2: 16, 22: 24, 42: 32}
	oidAESCBC = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 1}

	oidDES3CBC = asn1.ObjectIdentifier{1, 2, 840, 113549, 3, 7} // what openssl genrsa -des3 uses
)

// blockCipher returns a cipher's constructor and key size in bytes. The size is 0 for an unsupported cipher.
func blockCipher(id asn1.ObjectIdentifier) (create func(key []byte) (cipher.Block, error), keySize int) {
	if id.Equal(oidDES3CBC) {
		return des.NewTripleDESCipher, 24
	}
	return aes.NewCipher, keySizes[under(oidAESCBC, id)]
}

// maxRounds limits the PBKDF2 iteration count. OpenSSL's default is 2048.
const maxRounds = 10_000_000

var errPassPhrase = errors.New("the pass phrase is wrong, or the file is damaged")

// decryptPKCS8 decrypts the DER of an ENCRYPTED PRIVATE KEY block into that of a PRIVATE KEY block.
func decryptPKCS8(der []byte, pass string) ([]byte, error) {
	var key encryptedKey
	var how pbes2
	var derive pbkdf2Params
	if err := unmarshal(der, &key); err != nil {
		return nil, err
	}
	if !key.Algorithm.Algorithm.Equal(oidPBES2) {
		return nil, fmt.Errorf("unsupported encryption scheme %v (want PBES2): convert the key with openssl pkcs8 -topk8 -v2 aes256", key.Algorithm.Algorithm)
	}
	if err := unmarshal(key.Algorithm.Parameters.FullBytes, &how); err != nil {
		return nil, err
	}
	if !how.Derive.Algorithm.Equal(oidPBKDF2) {
		return nil, fmt.Errorf("unsupported key derivation function %v (want PBKDF2): convert the key with openssl pkcs8 -topk8 -v2 aes256", how.Derive.Algorithm)
	}
	if err := unmarshal(how.Derive.Parameters.FullBytes, &derive); err != nil {
		return nil, err
	}
	sum := sha1.New
	create, size := blockCipher(how.Encrypt.Algorithm)
	if len(derive.Hash.Algorithm) > 0 {
		sum = keyHashes[under(oidHashes, derive.Hash.Algorithm)]
	}
	if sum == nil || size == 0 {
		return nil, fmt.Errorf("unsupported cipher %v or hash %v (want AES-CBC or 3DES-CBC, and SHA): convert the key with openssl pkcs8 -topk8 -v2 aes256",
			how.Encrypt.Algorithm, derive.Hash.Algorithm)
	}
	if derive.Rounds < 1 || derive.Rounds > maxRounds {
		return nil, fmt.Errorf("PBKDF2 iteration count %d is not between 1 and %d", derive.Rounds, maxRounds)
	}
	var iv []byte
	if err := unmarshal(how.Encrypt.Parameters.FullBytes, &iv); err != nil {
		return nil, err
	}
	secret, err := pbkdf2.Key(sum, pass, derive.Salt, derive.Rounds, size)
	if err != nil {
		return nil, err
	}
	block, err := create(secret)
	if err != nil {
		return nil, err
	}
	return decryptCBC(block, iv, key.Data)
}

// decryptCBC decrypts data and removes the padding (RFC 8018, B.2.5). The padding check detects nearly all
// wrong pass phrases.
func decryptCBC(block cipher.Block, iv, data []byte) ([]byte, error) {
	size := block.BlockSize()
	if len(iv) != size || len(data) == 0 || len(data)%size != 0 {
		return nil, errPassPhrase
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	pad := int(plain[len(plain)-1])
	if pad < 1 || pad > size {
		return nil, errPassPhrase
	}
	for _, b := range plain[len(plain)-pad:] {
		if int(b) != pad {
			return nil, errPassPhrase
		}
	}
	return plain[:len(plain)-pad], nil
}

// under returns the last arc of id if id is a direct child of base, and -1 otherwise.
func under(base, id asn1.ObjectIdentifier) int {
	if len(id) != len(base)+1 || !id[:len(base)].Equal(base) {
		return -1
	}
	return id[len(base)]
}

func unmarshal(der []byte, into any) error {
	rest, err := asn1.Unmarshal(der, into)
	if err == nil && len(rest) > 0 {
		err = errors.New("unexpected bytes after the key: the private key file may be damaged")
	}
	return err
}
