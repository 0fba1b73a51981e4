import { hashPassword, isPassword } from "../auth/passwords.ts";
import type { Tokens } from "../auth/tokens.ts";
import { refusal } from "../errors.ts";
import type { EtcdCommand, EtcdQuery } from "../machine.ts";
import type { Member } from "../member/member.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { UnaryMethod, UnaryMethods } from "../transport/call.ts";

/** The service Auth of a member. The cluster gets hashes in the place of passwords. */
export function authService(member: Member, tokens: Tokens): UnaryMethods {
  const propose = (method: EtcdCommand[0]): UnaryMethod => {
    return (request, user) => member.propose(method, request, user);
  };
  const query = (method: EtcdQuery[0]): UnaryMethod => {
    return (request, user) => member.query(method, request, user);
  };
  return {
    AuthEnable: propose("AuthEnable"),
    async AuthDisable(bytes, user) {
      const response = await member.propose("AuthDisable", bytes, user);
      tokens.clear();
      return response;
    },
    AuthStatus: query("AuthStatus"),
    async Authenticate(bytes, user) {
      const { name, password } = decode("AuthenticateRequest", bytes);
      const response = await member.query("Authenticate", encode("AuthenticateRequest", { name }), user);
      const { header, token } = decode("AuthenticateResponse", response);
      if (!(await isPassword(password, token))) throw refusal("authFailed");
      return encode("AuthenticateResponse", { header, token: tokens.add(name) });
    },
    async UserAdd(bytes, user) {
      const { name, password, options } = decode("AuthUserAddRequest", bytes);
      const hashedPassword = options?.no_password ? "" : await hashPassword(password);
      return member.propose("UserAdd", encode("AuthUserAddRequest", { name, hashedPassword }), user);
    },
    UserGet: query("UserGet"),
    UserList: query("UserList"),
    async UserDelete(bytes, user) {
      const response = await member.propose("UserDelete", bytes, user);
      tokens.remove(decode("AuthUserDeleteRequest", bytes).name);
      return response;
    },
    async UserChangePassword(bytes, user) {
      const { name, password } = decode("AuthUserChangePasswordRequest", bytes);
      const request = encode("AuthUserChangePasswordRequest", { name, hashedPassword: await hashPassword(password) });
      const response = await member.propose("UserChangePassword", request, user);
      tokens.remove(name);
      return response;
    },
    UserGrantRole: propose("UserGrantRole"),
    UserRevokeRole: propose("UserRevokeRole"),
    RoleAdd: propose("RoleAdd"),
    RoleGet: query("RoleGet"),
    RoleList: query("RoleList"),
    RoleDelete: propose("RoleDelete"),
    RoleGrantPermission: propose("RoleGrantPermission"),
    RoleRevokePermission: propose("RoleRevokePermission"),
  };
}
